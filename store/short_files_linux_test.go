package store

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
)

// The first log has blocks for all that is written, and few more while that is little.
func TestShortLog(t *testing.T) {
	t.Parallel()
	s := open(t, Options{NoSync: true})
	g := s.live()
	check := func() {
		t.Helper()
		f, used := g.fix.Log()
		blocks := disk.Usage(f.Name())
		if blocks < used || (used < shortLogMax/2 && blocks > 2*used+2*shortLogStep) || (used > shortLogMax && blocks < memAllocate) {
			t.Fatalf("%d bytes are written, and %d have blocks", used, blocks)
		}
		if got := s.Footprint(); got.OnFullDisk < g.logSpace.bytesNeededToClose() || got.OnFullDisk < smallFiles+used/2*5 {
			t.Fatalf("%d bytes are written: %+v", used, got)
		}
	}
	for count := 1; count < 20_000; count *= 4 {
		jobs(t, s, count, count)
		flush(t, s)
		check()
	}
}

// shortFiles returns the kinds of Badger's files that are shorter than Badger makes or maps them.
func shortFiles(t *testing.T, g *generation) (kinds []string) {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(maps)) {
		_, name, isOwn := strings.Cut(strings.TrimSpace(line), g.realDir+"/")
		info, err := os.Stat(filepath.Join(g.dir, name))
		if !isOwn || err != nil {
			continue
		}
		var from, to uint64
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
			t.Fatal(err)
		}
		if int64(to-from) >= info.Size()+int64(os.Getpagesize()) || (name == "DISCARD" && info.Size() < 1<<20) {
			kinds = append(kinds, strings.TrimLeft(name, "0123456789"))
		}
	}
	slices.Sort(kinds)
	return kinds
}

// An untested Badger may touch any page of its files, also in a directory that a tested one has used before.
func TestUntestedBadgerKeepsWholeFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const newer = "badger v4.99.0"
	for round, untested := range []string{"", newer, ""} {
		var log strings.Builder
		s := open(t, Options{Dir: dir, NoSync: true, untested: untested, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		jobs(t, s, 10*round, 10)
		flush(t, s)
		atStart := shortFiles(t, s.live())
		if err := s.Rewrite(t.Context(), func(switchOver func() error) error { return switchOver() }); err != nil {
			t.Fatal(err)
		}
		afterRewrite := shortFiles(t, s.live())
		memtable, _ := s.live().fix.Log()
		blocks := disk.Usage(memtable.Name())
		valueLogBlocks := disk.Usage(filepath.Join(s.live().dir, "000001.vlog"))
		closeStore(t, s)

		if untested == "" {
			if !slices.Equal(afterRewrite, []string{".mem", ".vlog", "DISCARD"}) || log.Len() > 0 {
				t.Errorf("a tested Badger has the short files %v, and logs %q", afterRewrite, &log)
			}
			continue
		}
		if atStart != nil || afterRewrite != nil || blocks < memAllocate {
			t.Errorf("short at the start: %v; after a rewrite: %v; the memtable's log has %d bytes of blocks", atStart, afterRewrite, blocks)
		}
		if valueLogBlocks < 64<<10 {
			t.Errorf("the value log has %d bytes of blocks", valueLogBlocks)
		}
		if strings.Count(log.String(), newer) != 1 {
			t.Errorf("logged: %s", &log)
		}
	}
}
