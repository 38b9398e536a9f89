package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// footprints is names, sizes and times of a generation's files.
func footprints(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			continue // removed since: the next look shows another list
		}
		fmt.Fprintln(&b, e.Name(), info.Size(), info.ModTime().UnixNano())
	}
	return b.String()
}

func (g *generation) hushed() bool {
	g.writing.Lock()
	defer g.writing.Unlock()
	return g.currentPause != nil
}

// fillMemtable commits the nth batch of about 300 kB of new jobs. A quick run has fewer and larger jobs, which
// fill Badger's memtable with much less work.
func fillMemtable(t *testing.T, s *Store, n int) {
	t.Helper()
	count := testlong.Size(20, 2000)
	note := strings.Repeat("note ", testlong.Size(3000, 20))
	change(t, s, func(tx *Tx) error {
		for i := n * count; i < (n+1)*count; i++ {
			if err := tx.PutJob(fmt.Sprintf("job-%06d", i), &Job{Version: uint64(i), Note: note}); err != nil {
				return err
			}
		}
		return nil
	})
}

// rotated counts the .mem files that Badger has had.
func (m *logSpace) rotated() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nextLogNumber
}

// TestQuiet: on a full disk Badger touches no file, whatever it still had to
// do; reads go on; with room everything goes on. This is what shows that the
// Badger of go.mod still stops the way hush relies on.
func TestQuiet(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	d := newVolume(1 << 40)
	o := Options{Dir: dir, Guard: guardOn(t, dir, d), NoSync: true}
	s := open(t, o)
	n := 0
	for ; s.gen.logSpace.rotated() < 6; n++ { // leave work for the background
		fillMemtable(t, s, n)
	}
	d.free.Store(1)
	for s.checkDisk(); !s.gen.hushed(); s.checkDisk() {
	}
	before := footprints(t, s.gen.dir)
	for range 8 {
		jobs(t, s, 0, 10) // stays in memory
		if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
		if after := footprints(t, s.gen.dir); after != before {
			t.Fatalf("Badger has gone on:\n%s\n%s", before, after)
		}
	}
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.free.Store(1 << 40)
	commitSoon(t, s.Begin())
	jobs(t, s, 0, 10)
	for range 8 {
		fillMemtable(t, s, n)
		n++
	}
	d.free.Store(1)
	s.checkDisk()
	d.free.Store(1 << 40) // closes from quiet
	closeStore(t, s)
	if s = open(t, o); s.Unclean() {
		t.Fatal("unclean")
	}
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	if files, err := filepath.Glob(filepath.Join(s.gen.dir, "*.sst")); err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
}

// idleFor has it seem that nothing was written for long.
func (g *generation) idleFor(d time.Duration) {
	g.writing.Lock()
	defer g.writing.Unlock()
	g.gotWork = time.Now().Add(-d)
}

// size is what was written to the newest .mem file.
func (m *logSpace) size() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.memtableBytes
}

// TestDozeOnlyLive: a generation that is not the one that is read, because it is being built
// or was given up, does not doze.
func TestDozeOnlyLive(t *testing.T) {
	dir := fastDir(t)
	s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, newVolume(1<<40)), NoSync: true})
	other := open(t, Options{Dir: fastDir(t), NoSync: true, NoCompaction: true}).gen // no watch of its own has it doze
	other.idleFor(idleAfter)
	if err := s.adjustBackground(other, false); err != nil || other.hushed() {
		t.Errorf("dozes: %v, %v", other.hushed(), err)
	}
}

// TestDoze: Badger does nothing while there is nothing to write, once its compactors have
// come to an end; reads go on, and the next write wakes it.
func TestDoze(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	synctest.Test(t, func(t *testing.T) {
		d := newVolume(1 << 40)
		s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, d), NoSync: true})
		time.Sleep(time.Second / 2) // its own watch looks at full seconds
		for n := 0; s.gen.logSpace.rotated() < 4; n++ {
			fillMemtable(t, s, n)
		}
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		rotated, written := s.gen.logSpace.rotated(), s.gen.logSpace.size()
		for !s.gen.hushed() { // its own watch has it doze, after the compactors
			time.Sleep(time.Second)
		}
		if since := time.Since(begun); since < idleAfter {
			t.Errorf("dozes %v after a write", since)
		}
		if s.gen.logSpace.rotated() != rotated || s.gen.logSpace.size() != written {
			t.Error("the pause has written to a memtable that has data")
		}
		if hasCompactions(s.gen.db.Levels()) {
			t.Error("dozes while there is something to compact")
		}
		before := footprints(t, s.gen.dir)
		for range 4 {
			time.Sleep(5 * time.Second) // there is room: that wakes nothing
			if after := footprints(t, s.gen.dir); after != before || !s.gen.hushed() {
				t.Fatalf("Badger has gone on:\n%s\n%s", before, after)
			}
		}
		if err := s.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		jobs(t, s, 0, 10)
		if err := s.Flush(); err != nil || s.gen.hushed() {
			t.Fatal("a write does not wake it:", err)
		}
		for !s.gen.hushed() {
			time.Sleep(time.Second)
		}
		d.free.Store(1) // the disk fills while it dozes, and has room again
		s.checkDisk()
		if !s.gen.hushed() || !s.gen.pausedForFullDisk.Load() {
			t.Fatal("not quiet on a full disk")
		}
		d.free.Store(1 << 40)
		if s.checkDisk(); s.gen.hushed() {
			t.Fatal("still quiet, and there is room")
		}
		for !s.gen.hushed() {
			time.Sleep(time.Second)
		}
		closeStore(t, s) // while it dozes
		if s = open(t, Options{Dir: dir, NoSync: true}); s.Unclean() {
			t.Fatal("unclean")
		}
		if err := s.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// drowsy is a store with some tables that dozes as soon as calm is asked, and by nobody else.
// It is for a bubble of synctest.
func drowsy(t *testing.T, dir string, tables int) *Store {
	t.Helper()
	s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, newVolume(1<<40)), NoSync: true, NoCompaction: true})
	for n := 0; len(s.gen.db.Tables()) < tables; n++ {
		fillMemtable(t, s, n)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // for Badger's own flush
	}
	time.Sleep(2 * idleAfter) // longer than until the last flush of the store's own
	return s
}

// TestDozeToCompact: a generation does not doze while its compactors have something to begin with.
func TestDozeToCompact(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	synctest.Test(t, func(t *testing.T) {
		s := drowsy(t, dir, 5)
		if !hasCompactions(s.gen.db.Levels()) {
			t.Fatal("nothing to compact")
		}
		if err := s.adjustBackground(s.gen, false); err != nil || s.gen.hushed() != Narrow { // which has no compactors
			t.Errorf("dozes: %v, %v", s.gen.hushed(), err)
		}
	})
}

func TestToCompact(t *testing.T) {
	for _, c := range []struct {
		level           int
		score, adjusted float64
		want            bool
	}{
		{0, 0, 0, false}, {0, 1, 0.5, true}, {0, 1, 100, true}, {3, 1.2, 0.9, false}, {3, 1.2, 1, true},
	} {
		levels := []badger.LevelInfo{{Level: 5}, {Level: c.level, Score: c.score, Adjusted: c.adjusted}}
		if got := hasCompactions(levels); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// Without a new memtable, Badger has no work. So its goroutines rest between the flushes of a trickle, and in an idle memory.
func TestDozeInATrickle(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	synctest.Test(t, func(t *testing.T) {
		d := newVolume(450 << 20) // so little that a working Badger needs frequent checks
		onDisk := open(t, Options{Dir: dir, Guard: guardOn(t, dir, d), NoSync: true})
		inMemory := open(t, Options{InMemory: true})
		time.Sleep(time.Second / 2)
		if next := onDisk.checkDisk(); next > time.Second/4 {
			t.Errorf("while Badger works, the next check comes after %v", next)
		}
		time.Sleep(2 * idleAfter)
		for i := range 3 {
			jobs(t, onDisk, i, 1)
			time.Sleep(flushDelay)
			synctest.Wait()
			if !onDisk.gen.hushed() || pendingSize(onDisk.gen) > 0 || onDisk.checkDisk() < time.Second/2 {
				t.Errorf("no rest after flush %d", i)
			}
		}
		if !inMemory.gen.hushed() || hasAllocPool(onDisk.gen.db) || hasAllocPool(inMemory.gen.db) != Narrow {
			t.Error("a ticker of Badger runs")
		}
		jobs(t, inMemory, 0, 1)
		flush(t, inMemory)
		time.Sleep(idleAfter / 2)
		if inMemory.gen.hushed() {
			t.Error("in memory, each write may bring work")
		}
	})
}
