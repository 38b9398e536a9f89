package container

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestFills(t *testing.T) {
	for _, c := range []struct {
		held, live int64
		want       bool
	}{{192, 80, false}, {193, 80, true}, {210, 160, false}, {211, 160, true}} {
		if got := (usage{held: c.held << 20, live: c.live << 20, overhead: 10 << 20}).fills(256 << 20); got != c.want {
			t.Errorf("%d MiB, with %d alive: %v", c.held, c.live, got)
		}
	}
}

// A collection scans all stacks, so it must not follow each table if they fill the container.
func TestFillsWithStacks(t *testing.T) {
	for garbage, want := range map[int64]bool{leastGarbage: false, leastGarbage + 1: true} {
		if got := (usage{held: 195<<20 + garbage, live: 10 << 20, overhead: 185 << 20}).fills(256 << 20); got != want {
			t.Errorf("with %d bytes of garbage: %v", garbage, got)
		}
	}
}

func TestCollectIfFull(t *testing.T) {
	before := memory
	t.Cleanup(func() { memory = before })
	for name, c := range map[string]struct {
		mib  int64
		live int // MiB
		tune func()
		want int64
	}{
		"full":        {256, 150, func() {}, 1},
		"not full":    {384, 150, func() {}, 0},
		"not small":   {512, 300, func() {}, 1},
		"roomy":       {1024, 600, func() {}, 0},
		"own limit":   {256, 150, func() { debug.SetMemoryLimit(1 << 30) }, 0},
		"own percent": {256, 150, func() { debug.SetGCPercent(200) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withDefaultCollector(t)
			memory = func() int64 { return c.mib << 20 }
			c.tune()
			live := make([]byte, c.live<<20)
			debug.FreeOSMemory()
			garbage = make([]byte, len(live)/2)
			garbage = nil
			forced := readMetric("/gc/cycles/forced:gc-cycles")
			CollectIfFull()
			CollectIfFull() // it finds no garbage
			if got := readMetric("/gc/cycles/forced:gc-cycles") - forced; got != c.want {
				t.Errorf("%d collections, want %d", got, c.want)
			}
			runtime.KeepAlive(live)
		})
	}
}
