package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store/internal/memory"
)

// volume is a disk whose free space a test sets.
type volume struct{ free atomic.Int64 }

func newVolume(free int64) *volume {
	d := &volume{}
	d.free.Store(free)
	return d
}

func (d *volume) space(string) (free, total uint64, err error) {
	return uint64(d.free.Load()), 10 << 30, nil
}

// guardFloor is the floor of the guard on such a volume.
const guardFloor = 384 << 20

func guardOn(t *testing.T, dir string, d *volume) *Guard {
	t.Helper()
	g, err := NewGuard(dir, GuardOptions{Free: d.space, Reserve: 1 << 20, Floor: guardFloor})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// commitSoon commits as the state machine does: again while it is refused.
func commitSoon(t *testing.T, tx *Tx) {
	t.Helper()
	writeSoon(t, tx.Commit)
}

func writeSoon(t *testing.T, write func() error) {
	t.Helper()
	for range 100 {
		err := write()
		if err == nil {
			return
		}
		if !errors.Is(err, ErrDiskFull) {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("refused with room on the disk")
}

// TestFullDisk: what the log has committed stays in memory; the disk is left alone, and
// everything is written when there is free space.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	d := newVolume(1 << 30)
	o := Options{Dir: dir, Guard: guardOn(t, dir, d)}
	s := open(t, o)
	jobs(t, s, 0, 10)
	stream := snapshotOf(t, s)

	d.free.Store(1 << 20)
	tx := s.Begin()
	if err := tx.PutJob("late", &Job{Version: 1}); err != nil {
		t.Fatal(err)
	}
	tx.Applied().Index = 9
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if s.Applied().Index != 9 || s.Applied().Records != 11 {
		t.Fatal(s.Applied())
	}
	if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	if err := s.SetLogID("x"); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	before := dump(t, s)
	d.free.Store(1 << 30)
	for s.Flush() != nil {
		time.Sleep(10 * time.Millisecond)
	}
	if dump(t, s) != before {
		t.Fatal("other state after a flush")
	}
	d.free.Store(1 << 20)
	if err := s.Restore(bytes.NewReader(stream)); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	if dump(t, s) != before {
		t.Fatal("a refused restore left a trace")
	}
	d.free.Store(1000)
	if err := s.Close(); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	if _, err := s.pin(); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	d.free.Store(8 << 20) // below the floor, but enough to end with
	closeStore(t, s)
	closeStore(t, open(t, o))
	d.free.Store(1 << 20)
	if _, err := Open(o); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	d.free.Store(1 << 30)
	if s = open(t, o); dump(t, s) != before || s.Unclean() {
		t.Fatal("other state after the disk was full")
	}
}

// TestFullDiskBoundsMemory: what waits in memory for free space has a limit. A commit
// beyond it leaves no trace, and works when there is free space.
func TestFullDiskBoundsMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := newVolume(1 << 30)
	s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, d), NoSync: true})
	d.free.Store(1 << 20)
	note := strings.Repeat("x", 1000<<10)
	var err error
	var tx *Tx
	n := 0
	for ; err == nil; n++ {
		tx = s.Begin()
		if err := tx.PutJob(fmt.Sprint(n), &Job{Note: note}); err != nil {
			t.Fatal(err)
		}
		err = tx.Commit()
	}
	size := pendingSize(s.live())
	if !errors.Is(err, ErrDiskFull) || size < 4*memory.FlushBytes || size > 4*memory.FlushBytes+len(note)*2 {
		t.Fatalf("%v with %d bytes in memory", err, size)
	}
	if err := tx.Commit(); !errors.Is(err, ErrDiskFull) || s.Applied().Records != uint64(n-1) {
		t.Fatal(err, s.Applied())
	}
	d.free.Store(1 << 30)
	commitSoon(t, tx)
	writeSoon(t, s.Flush) // the store may only now be pausing Badger, for the full disk that it has seen
	if s.Applied().Records != uint64(n) {
		t.Fatal(s.Applied())
	}
}

// TestAllocation: what Badger maps has blocks under it, after a rotation too.
func TestAllocation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, NoSync: true})
	start := s.gen.logSpace.rotated()
	for i := 0; s.gen.logSpace.rotated() == start; i++ {
		if i > 300 {
			t.Fatal("no rotation")
		}
		jobs(t, s, i*1000, 1000)
		flush(t, s)
	}
	mem := s.gen.logSpace.path(start)
	info, err := os.Stat(mem)
	if err != nil {
		t.Fatal(err)
	}
	if blocks, ok := blocksOf(info); ok && blocks < memAllocate {
		t.Errorf("%s has %d bytes of blocks, wants %d", mem, blocks, memAllocate)
	}
	if s.gen.logSpace.unallocated != "" {
		t.Error("allocation is still owed")
	}
}

// TestFullDiskAtClose: there has to be room for what Badger writes out after the last
// flush, not only for the flush.
func TestFullDiskAtClose(t *testing.T) {
	dir := t.TempDir()
	d := newVolume(1 << 30)
	o := Options{Dir: dir, Guard: guardOn(t, dir, d)}
	s := open(t, o)
	for n := range 3 {
		jobs(t, s, n*1_000, 1_000)
	}
	g := s.live()
	d.free.Store(g.logSpace.bytesNeededToClose() + int64(pendingSize(g)))
	if err := s.Close(); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	if n := pendingSize(g); n > 0 {
		t.Errorf("%d bytes were not flushed", n)
	}
	d.free.Store(1 << 30)
	closeStore(t, s)
	if s = open(t, o); s.Index() != 3 || s.Unclean() {
		t.Fatal(s.Index(), s.Unclean())
	}
}

// Badger's log has no blocks after such a start, so Close needs room for the commits twice.
func TestCloseAfterAStartOnAFullDisk(t *testing.T) {
	dir, d := fastDir(t), newVolume(1<<30)
	o := Options{Dir: dir, Guard: guardOn(t, dir, d)}
	closeStore(t, open(t, o))
	d.free.Store(3 << 20)
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range []string{"a", "b"} {
		change(t, s, func(tx *Tx) error { return tx.PutPayload("job", item, make([]byte, 700_000)) })
	}
	if err := s.Close(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("with room for them once: %v", err)
	}
	d.free.Store(5 << 20)
	closeStore(t, s)
}
