package store

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

// residentKiB is how much of a directory's tables is resident in this process.
func residentKiB(t *testing.T, dir string) (kib int) {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	table := false
	for line := range bytes.Lines(smaps) {
		fields := strings.Fields(string(line))
		switch {
		case strings.Contains(fields[0], "-"): // where a mapping begins
			path := fields[len(fields)-1]
			table = filepath.Dir(path) == dir && strings.HasSuffix(path, ".sst")
		case fields[0] == "Rss:" && table:
			n, err := strconv.Atoi(fields[1])
			if err != nil {
				t.Fatal(err)
			}
			kib += n
		}
	}
	return kib
}

// readTables reads all tables, and looks that they are in memory then.
func readTables(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	if residentKiB(t, s.gen.realDir) == 0 {
		t.Fatal("nothing of the tables is resident right after all of them were read")
	}
}

// compacted is a drowsy store with several tables and nothing to compact.
func compacted(t *testing.T, dir string) *Store {
	t.Helper()
	s := drowsy(t, dir, 2)
	if err := s.Rewrite(t.Context(), atOnce); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * idleAfter)
	return s
}

// TestLetGo: a store that dozes has nothing of its tables in memory, also after it was read
// meanwhile; what is in them is read as before.
func TestLetGo(t *testing.T) {
	dir := fastDir(t)
	synctest.Test(t, func(t *testing.T) {
		s := compacted(t, dir)
		readTables(t, s)
		if calm(t, s); residentKiB(t, s.gen.realDir) != 0 {
			t.Errorf("%d KiB of the tables are resident once it dozes", residentKiB(t, s.gen.realDir))
		}
		readTables(t, s)
		time.Sleep(releaseEvery - time.Second)
		if calm(t, s); residentKiB(t, s.gen.realDir) == 0 {
			t.Error("the tables are let go of again at once")
		}
		time.Sleep(time.Second)
		if calm(t, s); residentKiB(t, s.gen.realDir) != 0 {
			t.Errorf("%d KiB of the tables are resident a minute later", residentKiB(t, s.gen.realDir))
		}
		readTables(t, s)
	})
}

// TestLetGoDozing: a store that does not doze, or not any more, keeps its tables in memory.
func TestLetGoDozing(t *testing.T) {
	dir := fastDir(t)
	synctest.Test(t, func(t *testing.T) {
		s := compacted(t, dir)
		g := s.gen
		if _, ok := g.pauseDueForRelease(); ok {
			t.Error("before it dozes")
		}
		readTables(t, s)
		if calm(t, s); residentKiB(t, s.gen.realDir) != 0 {
			t.Error("that it was asked before it dozed puts off when it lets go")
		}
		time.Sleep(releaseEvery)
		by, ok := g.pauseDueForRelease()
		if !ok || by == nil || !g.whilePaused(by, func() {}) {
			t.Fatal("does not doze")
		}
		tables, err := filepath.Glob(filepath.Join(g.realDir, "*.sst"))
		if err != nil || len(tables) < 2 || len(badgerfile.MappedTables(g.realDir)) != len(tables) {
			t.Errorf("%d tables are found of %d: %v", len(badgerfile.MappedTables(g.realDir)), len(tables), err)
		}
		g.writing.Lock()
		if g.whilePaused(by, func() { t.Error("while something is written") }) {
			t.Error("goes on while something is written")
		}
		g.writing.Unlock()
		jobs(t, s, 0, 10)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		if g.whilePaused(by, func() { t.Error("after a write") }) {
			t.Error("goes on after a write")
		}
		time.Sleep(2 * idleAfter)
		calm(t, s)
		if g.whilePaused(by, func() { t.Error("in another doze") }) {
			t.Error("goes on in another doze")
		}
	})
}

// calm has a store doze that has nothing to write.
func calm(t *testing.T, s *Store) {
	t.Helper()
	if err := s.adjustBackground(s.gen, false); err != nil || !s.gen.hushed() {
		t.Fatalf("does not doze: %v", err)
	}
}
