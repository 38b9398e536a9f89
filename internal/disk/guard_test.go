package disk

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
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

func guardOn(t *testing.T, dir string, d *volume) *Guard {
	t.Helper()
	g, err := NewGuard(dir, GuardOptions{Free: d.space, Reserve: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestGuard(t *testing.T) {
	dir := t.TempDir()
	d := newVolume(1 << 30)
	g := guardOn(t, dir, d)
	reserve := func() int64 {
		info, err := os.Stat(filepath.Join(dir, ReserveName))
		if err != nil {
			return 0
		}
		return info.Size()
	}
	const floor, back = leastFloor, leastFloor + 1<<20
	steps := []struct {
		free    int64
		full    bool
		reserve int64
	}{
		{1 << 30, false, 1 << 20},
		{floor, false, 1 << 20},
		{floor - 1, true, 1 << 20},
		{0, true, 1 << 20},
		{floor, false, 1 << 20},
		{floor - 1, true, 0},
		{floor, true, 0}, // the bytes of the reserve do not count as free space
		{back - 1, true, 0},
		{back, false, 1 << 20},
		{0, true, 0},
		{1 << 30, false, 1 << 20},
	}
	for i, step := range steps {
		d.free.Store(step.free)
		needs := "needs 48 MiB"
		if step.reserve == 0 {
			g.ReleaseReserve()
			needs = "needs 49 MiB"
		}
		err := g.Check()
		if errors.Is(err, ErrFull) != step.full || (err != nil) != step.full || g.Full() != step.full || reserve() != step.reserve {
			t.Errorf("step %d: %v, reserve %d", i, err, reserve())
		}
		if step.full && (!strings.Contains(err.Error(), strconv.Quote(dir)) || !strings.Contains(err.Error(), needs)) {
			t.Errorf("step %d: %v", i, err)
		}
	}
	if again := guardOn(t, dir, d); again.reserved != 1<<20 {
		t.Error("the reserve of an earlier run is not recognized")
	}
}

func TestGuardRetakesWhatIsLeftOfItsReserve(t *testing.T) {
	d := newVolume(1 << 30)
	g := guardOn(t, t.TempDir(), d)
	d.free.Store(0)
	if g.Check() == nil || g.CheckLast(2<<20) == nil || g.reserved == 0 {
		t.Fatal("the reserve is released in vain")
	}
	for _, c := range []struct{ free, want int64 }{{2 << 20, 1 << 20}, {1 << 19, 1 << 19}, {0, 0}} {
		_ = g.CheckLast(1)
		d.free.Store(c.free)
		g.RetakeReserve()
		if got := Usage(g.path); got != c.want {
			t.Errorf("with %d bytes free, the reserve has %d", c.free, got)
		}
	}
}

// On ext4, the free space stays 0 until the blocks that only root may use are free again.
func TestReserveHelpsOnAVolumeThatRootHasFilled(t *testing.T) {
	d := newVolume(1 << 30)
	g := guardOn(t, t.TempDir(), d)
	g.isSimulated = false
	d.free.Store(0)
	_ = g.Check()
	if err := g.CheckLast(1 << 20); err != nil || exists(g.path) {
		t.Errorf("no space is released; %v", err)
	}
	if g.RetakeReserve(); g.reserved != 1<<20 {
		t.Errorf("%d bytes are retaken", g.reserved)
	}
}

func TestGuardScales(t *testing.T) {
	small := func(string) (uint64, uint64, error) { return 64 << 20, 128 << 20, nil }
	g, err := NewGuard(t.TempDir(), GuardOptions{Free: small})
	if err != nil || g.minFree != 64<<20 || g.reserve != 4<<20 {
		t.Fatal(g.minFree, g.reserve, err)
	}
	if g.HasLargeFloor() {
		t.Error("large compactions on a small volume")
	}
	medium := func(string) (uint64, uint64, error) { return 4 << 30, largeVolume - 1, nil }
	if g, err = NewGuard(t.TempDir(), GuardOptions{Free: medium}); err != nil || g.minFree != defaultFloor || g.HasLargeFloor() {
		t.Fatal(g.minFree, err)
	}
	large := func(string) (uint64, uint64, error) { return 4 << 30, largeVolume, nil }
	if g, err = NewGuard(t.TempDir(), GuardOptions{Free: large}); err != nil || g.minFree != largeFloor || !g.HasLargeFloor() {
		t.Fatal(g.minFree, err)
	}
	if g, err = NewGuard(t.TempDir(), GuardOptions{}); err != nil || g.minFree > largeFloor {
		t.Fatal(g.minFree, err)
	}
}

// TestFill writes the reserve the slow way.
func TestFill(t *testing.T) {
	path := filepath.Join(t.TempDir(), "r")
	if err := createReserve(path, 100_001); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != 100_001 {
		t.Fatal(info, err)
	}
}

// TestFullDiskIsLoggedOnceWhenItBeginsAndEnds, whoever asks how often, and also while
// others write and delete around the limit.
func TestFullDiskIsLoggedOnceWhenItBeginsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		d := newVolume(1 << 30)
		dir := t.TempDir()
		g, err := NewGuard(dir, GuardOptions{Free: d.space, Reserve: 1 << 20, Logger: slog.New(slog.NewTextHandler(&lines, nil))})
		if err != nil {
			t.Fatal(err)
		}
		look := func(free int64) {
			d.free.Store(free)
			for range 50 {
				_ = g.Check()
				time.Sleep(100 * time.Millisecond)
			}
		}
		said := func(want ...string) {
			t.Helper()
			got := strings.Split(strings.TrimSpace(lines.String()), "\n")
			if len(got) != len(want) {
				t.Fatalf("%d lines, want %d:\n%s", len(got), len(want), lines.String())
			}
			for i, w := range want {
				if !strings.Contains(got[i], w) || !strings.Contains(got[i], "path="+dir) {
					t.Errorf("line %d has no %q: %s", i, w, got[i])
				}
			}
			lines.Reset()
		}
		look(5 << 20)
		look(3 << 20)
		look(1 << 30)
		said(fmt.Sprintf("free=%d needed=%d", 5<<20, leastFloor), "duration=10s")
		for range 60 { // ten minutes
			look(1 << 20)
			look(1 << 30)
		}
		if n := strings.Count(lines.String(), "\n"); n > 20 {
			t.Errorf("%d lines in ten minutes:\n%s", n, lines.String())
		}
	})
}

func TestFloorFollowsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := createReserve(filepath.Join(dir, "state"), 64<<20); err != nil {
		t.Fatal(err)
	}
	for freeMiB, wantSpare := range map[int64]int64{2000: 2000 - 384, 350: 143, 66: 1, 62: -1, 10: -38} {
		g, err := NewGuard(dir, GuardOptions{Free: newVolume(freeMiB << 20).space, Reserve: -1})
		if err != nil {
			t.Fatal(err)
		}
		if spare := (g.Spare() + 1<<19) >> 20; spare != wantSpare || (g.Check() != nil) != (wantSpare < 0) {
			t.Errorf("with %d MiB free, %d are spare; %v", freeMiB, spare, g.Check())
		}
	}
}

func TestGrowingReserve(t *testing.T) {
	dir := t.TempDir()
	d := newVolume(1 << 30)
	g, err := NewGrowingGuard(dir, GuardOptions{Free: d.space})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ free, need, size int64 }{
		{1 << 30, 2<<20 - 1, 2 << 20},
		{1 << 30, 2<<20 - reserveStep, 2 << 20},
		{1 << 30, 1 << 20, 1 << 20},
		{0, 3 << 20, 1 << 20},
		{1 << 30, 3 << 20, 3 << 20},
		{1 << 30, 1 << 40, defaultReserve},
	} {
		d.free.Store(step.free)
		_ = g.Check()
		g.FitReserve(step.need)
		content, _ := os.ReadFile(filepath.Join(dir, ReserveName))
		if int64(len(content)) != step.size || (step.free > 0 && g.Spare() != step.free-largeFloor-defaultReserve+step.size) {
			t.Errorf("step %d: %d bytes, and %d spare", i, len(content), g.Spare())
		}
	}
}
