package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/chronos-go/chronos/store"
)

// faultyBackend fails writes with err while it is set.
type faultyBackend struct {
	raftStore
	err atomic.Pointer[error]
}

func (f *faultyBackend) breakWith(err error) {
	if err == nil {
		f.err.Store(nil)
		return
	}
	f.err.Store(&err)
}

func (f *faultyBackend) fault() error {
	if p := f.err.Load(); p != nil {
		return *p
	}
	return nil
}

func (f *faultyBackend) Close() error {
	if c, ok := f.raftStore.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

func (f *faultyBackend) StoreLogs(l []*raft.Log) error {
	if err := f.fault(); err != nil {
		return err
	}
	return f.raftStore.StoreLogs(l)
}

func (f *faultyBackend) Set(k, v []byte) error {
	if err := f.fault(); err != nil {
		return err
	}
	return f.raftStore.Set(k, v)
}

func sampleLog(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: 1, Type: raft.LogCommand, Data: fmt.Appendf(nil, "data %d", i)}
}

func eachBackend(t *testing.T, fn func(t *testing.T, b raftStore)) {
	t.Run("memory", func(t *testing.T) { fn(t, raft.NewInmemStore()) })
	t.Run("bolt", func(t *testing.T) {
		b, err := openBolt(filepath.Join(t.TempDir(), "x.db"), true)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		fn(t, b)
	})
}

func TestLogStoreRoundTrip(t *testing.T) {
	eachBackend(t, func(t *testing.T, b raftStore) {
		s := newLogStore(b, "x")
		in := sampleLog(1)
		in.Extensions = []byte("ext")
		if err := s.StoreLogs([]*raft.Log{in, sampleLog(2)}); err != nil {
			t.Fatal(err)
		}
		if string(in.Extensions) != "ext" {
			t.Errorf("the caller's entry was changed: %q", in.Extensions)
		}
		var got raft.Log
		if err := s.GetLog(1, &got); err != nil || string(got.Extensions) != "ext" || !bytes.Equal(got.Data, in.Data) {
			t.Errorf("got %+v, %v", got, err)
		}
		var plain raft.Log
		if err := s.GetLog(2, &plain); err != nil || len(plain.Extensions) != 0 {
			t.Errorf("got %+v, %v", plain, err)
		}
		if err := s.GetLog(3, &got); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("absent entry: %v", err)
		}
	})
}

func TestLogStoreNoticesChangedEntry(t *testing.T) {
	change := map[string]func(*raft.Log){
		"data":       func(l *raft.Log) { l.Data[0] ^= 1 },
		"term":       func(l *raft.Log) { l.Term++ },
		"type":       func(l *raft.Log) { l.Type = raft.LogNoop },
		"extensions": func(l *raft.Log) { l.Extensions = l.Extensions[1:] },
		"no sum":     func(l *raft.Log) { l.Extensions = nil },
		"index":      func(l *raft.Log) { l.Index++ },
	}
	for name, fn := range change {
		t.Run(name, func(t *testing.T) {
			b := raft.NewInmemStore()
			s := newLogStore(b, "x")
			if err := s.StoreLog(sampleLog(1)); err != nil {
				t.Fatal(err)
			}
			var raw raft.Log
			_ = b.GetLog(1, &raw)
			c := *withChecksum(sampleLog(1))
			fn(&c)
			if name == "index" { // an entry that stands at another's place
				key := c.Index
				c.Index = 1
				_ = b.StoreLog(&c)
				c.Index = key
			} else {
				_ = b.StoreLog(&c)
			}
			var got raft.Log
			if err := s.GetLog(1, &got); err == nil {
				t.Errorf("read back as %+v", got)
			}
		})
	}
}

func TestLogStoreStableValues(t *testing.T) {
	eachBackend(t, func(t *testing.T, b raftStore) {
		s := newLogStore(b, "x")
		for _, get := range []func() error{
			func() error { _, err := s.Get([]byte("absent")); return err },
			func() error { _, err := s.GetUint64([]byte("absent")); return err },
		} {
			if err := get(); err == nil || err.Error() != "not found" { // the text is Raft's protocol
				t.Errorf("absent key: %v", err)
			}
		}
		if err := s.SetUint64([]byte("n"), 7); err != nil {
			t.Fatal(err)
		}
		if n, err := s.GetUint64([]byte("n")); n != 7 || err != nil {
			t.Errorf("got %d, %v", n, err)
		}
		raw, _ := b.Get([]byte("n"))
		raw = bytes.Clone(raw)
		raw[len(raw)-1] ^= 1
		_ = b.Set([]byte("n"), raw)
		if n, err := s.GetUint64([]byte("n")); !errors.Is(err, errChecksum) {
			t.Errorf("damaged value read as %d, %v", n, err)
		}
		_ = b.Set([]byte("m"), raw) // a value under another's name
		if _, err := s.Get([]byte("m")); !errors.Is(err, errChecksum) {
			t.Errorf("moved value: %v", err)
		}
	})
}

func TestLogStoreFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{raftStore: raft.NewInmemStore()}
		s := newLogStore(b, "x")
		s.RaftRuns(func(err error) { t.Errorf("a full disk stopped the node: %v", err) })
		for _, full := range []error{syscall.ENOSPC, fmt.Errorf("file resize error: %s", syscall.ENOSPC), syscall.EDQUOT} {
			b.breakWith(full)
			if err := s.StoreLog(sampleLog(1)); !errors.Is(err, store.ErrDiskFull) {
				t.Errorf("%v came out as %v", full, err)
			}
		}
		go func() {
			time.Sleep(3 * time.Second)
			b.breakWith(nil)
		}()
		start := time.Now()
		if err := s.SetUint64([]byte("term"), 3); err != nil {
			t.Error(err)
		}
		if waited := time.Since(start); waited < 3*time.Second {
			t.Errorf("did not wait for room: %v", waited)
		}
		if err := s.StoreLog(sampleLog(1)); err != nil {
			t.Error(err)
		}
	})
}

// TestLogStoreCutEnd: Raft goes by the old end of its log until what replaces it is stored.
// So on a full disk this waits for room, and where it cannot be done, Raft's goroutine ends.
func TestLogStoreCutEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBackend{raftStore: raft.NewInmemStore()}
		s := newLogStore(b, "x")
		var stops atomic.Int32
		s.RaftRuns(func(error) { stops.Add(1) })
		replace := func() error {
			for i := range uint64(3) {
				_ = b.raftStore.StoreLog(sampleLog(i + 1))
			}
			if err := s.DeleteRange(2, 3); err != nil {
				t.Fatal(err)
			}
			return s.StoreLog(sampleLog(2))
		}
		b.breakWith(syscall.ENOSPC)
		go func() {
			time.Sleep(3 * time.Second)
			b.breakWith(nil)
		}()
		start := time.Now()
		if err := replace(); err != nil || time.Since(start) < 3*time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		if last, _ := s.LastIndex(); last != 2 || stops.Load() != 0 {
			t.Errorf("the log ends at %d, %d stops", last, stops.Load())
		}
		b.breakWith(syscall.ENOSPC)
		if err := s.StoreLog(sampleLog(3)); !errors.Is(err, store.ErrDiskFull) {
			t.Errorf("nothing was cut off: %v", err)
		}
		ended := func(what string) {
			done := make(chan struct{})
			go func() {
				defer close(done)
				err := replace()
				t.Errorf("%s: returned %v to Raft, which would panic", what, err)
			}()
			<-done
		}
		go func() {
			time.Sleep(time.Second)
			s.StopWaiting()
		}()
		ended("closed while it waited")
		b.breakWith(syscall.EIO)
		ended("failed")
		if stops.Load() == 0 {
			t.Error("the node was not stopped")
		}
	})
}

// TestLogStoreFailedWrite: after any other error nothing is written any more,
// and where Raft would panic its goroutine ends instead.
func TestLogStoreFailedWrite(t *testing.T) {
	b := &faultyBackend{raftStore: raft.NewInmemStore()}
	s := newLogStore(b, "x")
	var stops atomic.Int32
	s.RaftRuns(func(error) { stops.Add(1) })
	b.breakWith(syscall.EIO)
	if err := s.StoreLog(sampleLog(1)); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v", err)
	}
	b.breakWith(nil)
	if err := s.StoreLog(sampleLog(1)); !errors.Is(err, syscall.EIO) {
		t.Errorf("a write after a failed one: %v", err)
	}
	var wg sync.WaitGroup
	for _, fn := range []func(){
		func() { _ = s.SetUint64([]byte("term"), 3) },
		func() { _ = b.raftStore.StoreLog(sampleLog(1)); _ = s.GetLog(1, &raft.Log{}) },
	} {
		wg.Go(func() {
			fn()
			t.Error("returned to Raft, which would panic")
		})
	}
	wg.Wait()
	if stops.Load() < 2 {
		t.Errorf("the node was not stopped: %d", stops.Load())
	}
}

func TestLogStoreKeepsWhatTheOlderSnapshotNeeds(t *testing.T) {
	eachBackend(t, func(t *testing.T, b raftStore) {
		s := newLogStore(b, "x")
		keep := uint64(1)
		s.keepFrom = func() uint64 { return keep }
		for i := range uint64(20) {
			if err := s.StoreLog(sampleLog(i + 1)); err != nil {
				t.Fatal(err)
			}
		}
		want := func(first, last uint64) {
			t.Helper()
			f, _ := s.FirstIndex()
			l, _ := s.LastIndex()
			if f != first || l != last {
				t.Errorf("log is %d to %d, want %d to %d", f, l, first, last)
			}
		}
		compact := func(to uint64) {
			t.Helper()
			from, _ := s.FirstIndex()
			if err := s.DeleteRange(from, to); err != nil {
				t.Fatal(err)
			}
		}
		compact(10)
		want(1, 20)
		keep = 6
		compact(10)
		want(6, 20)
		keep = 15
		compact(10)
		want(11, 20)
		if err := s.DeleteRange(18, 20); err != nil { // a follower's conflict: from the end
			t.Fatal(err)
		}
		want(11, 17)
	})
}

// TestBoltFileAccepts: whatever Bolt writes is well-formed to the checker.
func TestBoltFileAccepts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	c := &logDraft{dir: filepath.Dir(path), logID: "l", nodeID: "n", term: 1, noSync: true}
	if err := c.write(); err != nil {
		t.Fatal(err)
	}
	if err := c.rename(); err != nil {
		t.Fatal(err)
	}
	var b *raftboltdb.BoltStore
	reopen := func() *LogStore {
		t.Helper()
		if err := checkBoltFile(path); err != nil {
			t.Fatal(err)
		}
		var err error
		if b, err = openBolt(path, true); err != nil {
			t.Fatal(err)
		}
		return newLogStore(b, path)
	}
	next := uint64(1)
	for round := range 40 {
		s := reopen()
		var logs []*raft.Log
		for range 1 + round*round%300 {
			l := sampleLog(next)
			l.Data = bytes.Repeat(l.Data, 1+int(next*next%97)*(round%7))
			logs = append(logs, l)
			next++
		}
		if err := s.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
		if err := s.SetUint64([]byte(keyTerm), next); err != nil {
			t.Fatal(err)
		}
		if round%3 == 2 {
			first, _ := s.FirstIndex()
			if err := s.DeleteRange(first, first+(next-first)/2); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	contents, err := readLog(path)
	if err != nil {
		t.Fatal(err)
	}
	if e := contents.extent; e.last != next-1 || e.intactFrom != e.first || e.damage != "" {
		t.Errorf("extent %+v", e)
	}
}

// deleteCounter notes the largest range that is deleted at once.
type deleteCounter struct {
	raftStore
	most uint64
}

func (c *deleteCounter) DeleteRange(from, to uint64) error {
	c.most = max(c.most, to-from+1)
	return c.raftStore.DeleteRange(from, to)
}

func TestLongLogIsCompactedInSteps(t *testing.T) {
	const last = 2*compactionStep + 10
	backend := &deleteCounter{raftStore: raft.NewInmemStore()}
	s := newLogStore(backend, "x")
	for i := range uint64(last) {
		_ = s.StoreLog(sampleLog(i + 1))
	}
	if err := s.DeleteRange(1, last-2); err != nil {
		t.Fatal(err)
	}
	if first, _ := s.FirstIndex(); first != last-1 || backend.most != compactionStep {
		t.Errorf("the log begins at %d; %d entries were deleted at once", first, backend.most)
	}
}

func TestCompactionEndsWhenTheNodeCloses(t *testing.T) {
	const last = 2*compactionStep + 10
	s := newLogStore(raft.NewInmemStore(), "x")
	for i := range uint64(last) {
		_ = s.StoreLog(sampleLog(i + 1))
	}
	s.StopWaiting()
	if err := s.DeleteRange(1, last-2); err != nil {
		t.Fatal(err)
	}
	if first, _ := s.FirstIndex(); first != compactionStep+1 {
		t.Errorf("the log begins at %d", first)
	}
}

func TestLogShowsTermOfSnapshot(t *testing.T) {
	term := sampleLog(5).Term
	for name, c := range map[string]struct {
		entries     []uint64
		index, term uint64
		want        bool
	}{
		"the log has the entry":        {[]uint64{5, 6}, 5, term, true},
		"the log has another one":      {[]uint64{5, 6}, 5, term + 1, false},
		"the log begins after it":      {[]uint64{6}, 5, term, true},
		"Raft would send a stand-in":   {[]uint64{4, 6}, 5, term, false},
		"Raft would send it, as first": {[]uint64{2}, 1, term, false},
	} {
		s := newLogStore(raft.NewInmemStore(), "x")
		for _, index := range c.entries {
			_ = s.StoreLog(sampleLog(index))
		}
		var l raft.Log
		got := s.exposeTermOf(&raft.SnapshotMeta{Index: c.index, Term: c.term})
		if shows := s.GetLog(c.index, &l) == nil && l.Term == c.term; got != c.want || shows != c.want {
			t.Errorf("%s: it reports %v, and shows the term: %v", name, got, shows)
		}
	}
}

// Bolt finds a key by binary search, so one damaged key could hide intact keys.
func TestBoltFileRefusesKeysOutOfOrder(t *testing.T) {
	draft := &logDraft{dir: t.TempDir(), logID: "l", nodeID: "n", term: 1, noSync: true}
	if err := draft.write(); err != nil {
		t.Fatal(err)
	}
	b, err := openBolt(draft.path(), true)
	if err != nil {
		t.Fatal(err)
	}
	const first = 0x0102030405060708 // these bytes occur nowhere else
	s := newLogStore(b, draft.path())
	if err := s.StoreLogs([]*raft.Log{sampleLog(first), sampleLog(first + 1)}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(draft.path())
	if err != nil {
		t.Fatal(err)
	}
	for index, isInOrder := range map[uint64]bool{first - 1: true, first + 2: false} {
		changed := bytes.ReplaceAll(file, binary.BigEndian.AppendUint64(nil, first), binary.BigEndian.AppendUint64(nil, index))
		if err := os.WriteFile(draft.path(), changed, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkBoltFile(draft.path()); (err == nil) != isInOrder {
			t.Errorf("with the first key %#x: %v", index, err)
		}
	}
}
