package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func mustOpenSnapshots(t *testing.T, dir string, log slog.Handler) *snapshotStore {
	t.Helper()
	s, err := openSnapshots(dir, slog.New(log), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wantKeptSnapshots(t *testing.T, s *snapshotStore, newest uint64) {
	t.Helper()
	if names, err := s.allNames(); err != nil || len(names) != snapshotsKept {
		t.Errorf("the directory has %q, %v", names, err)
	}
	if oldest := s.oldest(); oldest != newest-1 {
		t.Errorf("the oldest snapshot ends at entry %d, want %d", oldest, newest-1)
	}
}

func TestCrashWhileASnapshotIsRemoved(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenSnapshots(t, dir, slog.DiscardHandler)
	for index := range uint64(3) {
		sink, err := s.create(index+1, 1, raft.Configuration{})
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.(*snapshotSink).SnapshotSink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	old, err := s.renameOld(snapshotsKept)
	if err != nil || len(old) != 1 {
		t.Fatal(old, err)
	}
	if err := os.Remove(filepath.Join(old[0], "meta.json")); err != nil {
		t.Fatal(err)
	}
	wantKeptSnapshots(t, mustOpenSnapshots(t, dir, slog.DiscardHandler), 3)
}

// Status lists the snapshots at any time.
func TestListWhileSnapshotsAreRemoved(t *testing.T) {
	last := testlong.Size[uint64](15, 50)
	var log strings.Builder
	s := mustOpenSnapshots(t, t.TempDir(), slog.NewTextHandler(&log, nil))
	written := make(chan error, 1)
	go func() {
		var err error
		for index := uint64(1); index <= last && err == nil; index++ {
			var sink raft.SnapshotSink
			sink, err = s.create(index, 1, raft.Configuration{})
			if err == nil {
				err = sink.Close()
			}
		}
		written <- err
	}()
	for len(written) == 0 {
		if _, err := s.List(); err != nil {
			t.Error(err)
		}
	}
	if err := <-written; err != nil || log.Len() > 0 {
		t.Errorf("%v, and the log says %q", err, log.String())
	}
	wantKeptSnapshots(t, s, last)
}

func TestSnapshotThatIsNotKeptFails(t *testing.T) {
	s := mustOpenSnapshots(t, t.TempDir(), slog.DiscardHandler)
	for _, index := range []uint64{5, 6, 4} {
		sink, err := s.create(index, 1, raft.Configuration{})
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); (err != nil) != (index == 4) {
			t.Errorf("snapshot up to entry %d: %v", index, err)
		}
	}
	wantKeptSnapshots(t, s, 6)
}

func mustTakeSnapshot(t *testing.T, s *snapshotStore, index uint64) (id string) {
	t.Helper()
	sink, err := s.create(index, 1, raft.Configuration{})
	if err == nil {
		_, err = io.WriteString(sink, "state")
		err = errors.Join(err, sink.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return sink.ID()
}

func TestPurgeWaitsForTheReaderOfAnOldSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpenSnapshots(t, t.TempDir(), slog.DiscardHandler)
		s.readers = &snapshotReaders{} // as on Windows
		_, r, err := s.Open(mustTakeSnapshot(t, s, 1))
		if err != nil {
			t.Fatal(err)
		}
		mustTakeSnapshot(t, s, 2)
		mustTakeSnapshot(t, s, 3)
		time.AfterFunc(10*time.Second, func() { _ = r.Close() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := (&Directory{Snapshots: s}).RemoveOldSnapshots(ctx); err != nil || ctx.Err() != nil {
			t.Fatalf("got %v with the context at %v; want nil before the context ends", err, ctx.Err())
		}
		wantKeptSnapshots(t, s, 3)
	})
}

// On Windows, the removal of a snapshot waits for a program that holds it. That must not hold up the readers of the list.
func TestHeldSnapshotLeavesTheListReadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpenSnapshots(t, t.TempDir(), slog.DiscardHandler)
		held, err := os.Open(filepath.Join(s.dir, mustTakeSnapshot(t, s, 1)))
		if err != nil {
			t.Fatal(err)
		}
		mustTakeSnapshot(t, s, 2)
		time.AfterFunc(time.Second, func() {
			defer held.Close()
			if !s.listing.TryRLock() { // waiting for a mutex would stop the virtual time
				t.Error("the list is locked")
				return
			}
			s.listing.RUnlock()
		})
		mustTakeSnapshot(t, s, 3)
		time.Sleep(2 * time.Second)
		wantKeptSnapshots(t, s, 3)
	})
}

// As on Windows, where an open file cannot be removed.
func TestOpenSnapshotStaysUntilItsLastReaderEnds(t *testing.T) {
	s := mustOpenSnapshots(t, t.TempDir(), slog.DiscardHandler)
	s.readers = &snapshotReaders{}
	var index uint64
	take := func() (id string) {
		index++
		return mustTakeSnapshot(t, s, index)
	}
	first := take()
	var readers [2]io.ReadCloser
	for i := range readers {
		var err error
		if _, readers[i], err = s.Open(first); err != nil {
			t.Fatal(err)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, r := range readers {
		take()
		take()
		if names, err := s.allNames(); err != nil || len(names) != snapshotsKept+1 || !slices.Contains(names, first) {
			t.Errorf("while %s is open, the directory has %q, %v", first, names, err)
		}
		if err := (&Directory{Snapshots: s}).RemoveOldSnapshots(ended); !errors.Is(err, errOldSnapshot) {
			t.Errorf("a purge is told %v", err)
		}
		_, _ = r.Close(), r.Close() // the second one must not count for the other reader
	}
	take()
	wantKeptSnapshots(t, s, index)
	if err := s.checkOldRemoved(); err != nil {
		t.Error(err)
	}
}

// A damaged length in a header must not make a start allocate and read gigabytes.
func TestOversizedSnapshotHeaderIsNotRead(t *testing.T) {
	const rest = "rest"
	head := binary.BigEndian.AppendUint32([]byte(snapshotMagic), headerLimit+1)
	file := strings.NewReader(string(head) + rest)
	if _, _, err := readHeader(file, &raft.SnapshotMeta{}); err == nil || file.Len() != len(rest) {
		t.Errorf("%v, with %d bytes unread", err, file.Len())
	}
}

func TestOwnFolderOfSnapshotsIsPrivate(t *testing.T) {
	s := mustOpenSnapshots(t, t.TempDir(), slog.DiscardHandler)
	if info, err := os.Stat(s.dir); err != nil || (info.Mode().Perm() != 0o700 && runtime.GOOS != "windows") {
		t.Error(info, err)
	}
}

// A snapshot from the leader can arrive while the node takes its own.
func TestSnapshotUnderWayStays(t *testing.T) {
	s, err := openSnapshots(t.TempDir(), slog.New(slog.DiscardHandler), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	first, err := s.create(1, 1, raft.Configuration{})
	second, secondErr := s.create(2, 1, raft.Configuration{})
	if err := errors.Join(err, secondErr); err != nil {
		t.Fatal(err)
	}
	if names, err := s.allNames(); len(names) != 2 || errors.Join(err, first.Cancel(), second.Cancel()) != nil {
		t.Errorf("%q: %v", names, err)
	}
}
