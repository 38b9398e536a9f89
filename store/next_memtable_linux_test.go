package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// putLarge commits and flushes a job of half a MiB.
func putLarge(t *testing.T, s *Store, n int) error {
	t.Helper()
	change(t, s, func(tx *Tx) error {
		return tx.PutJob(fmt.Sprint("large-", n), &Job{Version: 1, Note: strings.Repeat("x", 512<<10)})
	})
	return s.Flush()
}

// survivesShortage writes until a flush is refused, ends the shortage, and checks that nothing was lost.
func survivesShortage(t *testing.T, o Options, begin, end func(), cause string) {
	t.Helper()
	s := open(t, o)
	jobs(t, s, 0, 10)
	flush(t, s)
	done := make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() { // also at the moment of the failure
		for {
			select {
			case <-done:
				return
			default:
			}
			if err := s.View(func(r *Reader) error {
				_, err := r.Job("job-000001")
				return errors.Join(err, r.Scan([]byte("none/"), nil, all))
			}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	begin()
	var err error
	for n := 0; n < 50 && err == nil; n++ {
		err = putLarge(t, s, n)
	}
	close(done)
	reading.Wait()
	if !errors.Is(err, ErrDiskFull) || !strings.Contains(err.Error(), cause) || !s.guard.Full() {
		t.Errorf("the flush returns %v", err)
	}
	end()
	for errors.Is(s.Flush(), ErrDiskFull) { // the watch may be pausing Badger
	}
	for err = putLarge(t, s, 50); errors.Is(err, ErrPausing); { // the watch may have measured before the end
		err = s.Flush()
	}
	if err := errors.Join(err, s.Verify(t.Context())); err != nil || s.guard.Full() {
		t.Fatalf("afterwards: %v", err)
	}
	want := s.Applied()
	closeStore(t, s)
	if s = open(t, o); s.Unclean() || s.Applied().Digest != want.Digest || s.Verify(t.Context()) != nil {
		t.Errorf("the next start finds %v, want %v", s.Applied(), want)
	}
}

// Another goroutine takes the last descriptor between the store's check and Badger's attempt.
func TestLastDescriptorIsTaken(t *testing.T) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	end := func() { _ = unix.Setrlimit(unix.RLIMIT_NOFILE, &limit) }
	defer end()
	take := sync.OnceFunc(func() { _ = unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}) })
	survivesShortage(t, Options{Dir: fastDir(t), beforeNextMemtable: take}, func() {}, end, "out of file descriptors")
}

func TestNoInodes(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=512m,nr_inodes=64"); err != nil {
		t.Skip("cannot mount a volume: ", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, 0) })
	others := filepath.Join(dir, "others")
	begin := func() {
		for n, err := 0, os.Mkdir(others, 0o700); err == nil; n++ {
			err = os.WriteFile(filepath.Join(others, fmt.Sprint(n)), nil, 0o600)
		}
	}
	survivesShortage(t, Options{Dir: dir}, begin, func() { _ = os.RemoveAll(others) }, "out of inodes")
}

// Once CURRENT may name the new generation, giving up would stop the store. A generation that stays would fill the disk.
func TestLastStepsWaitForDescriptors(t *testing.T) {
	s := open(t, Options{Dir: fastDir(t), NoCompaction: true})
	draft, err := s.newDraft(s.Applied())
	if err := errors.Join(err, os.WriteFile(filepath.Join(draft.dir, "000001.sst"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, step := range []func() error{func() error { return s.setCurrent(s.live()) }, draft.discard} {
		var limit unix.Rlimit
		if err := errors.Join(unix.Getrlimit(unix.RLIMIT_NOFILE, &limit), unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max})); err != nil {
			t.Fatal(err)
		}
		var lifting sync.WaitGroup
		lifting.Go(func() {
			time.Sleep(50 * time.Millisecond)
			_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
		})
		if err := step(); err != nil {
			t.Error(err)
		}
		lifting.Wait()
	}
}

// Enough descriptors for the guard may be too few for a compaction. A state machine that waits for it is not stuck.
func TestLacksRoomForACompaction(t *testing.T) {
	s := open(t, Options{Dir: fastDir(t), NoCompaction: true})
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Setrlimit(unix.RLIMIT_NOFILE, &limit) }()
	failed := &logOf(s.live().db).compactions.hasFailed
	if failed.Store(true); s.LacksRoom() {
		t.Error("a compaction that fails for another reason is excused")
	}
	for n := uint64(0); unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: n, Max: limit.Max}) == nil && s.LacksRoom(); n++ {
	}
	before := s.Steps()
	if failed.Store(true); !s.LacksRoom() || s.Steps() == before {
		t.Error("the shortage is unnoticed")
	}
	if s.LacksRoom() {
		t.Error("one failure excuses a deadlock for ever")
	}
}
