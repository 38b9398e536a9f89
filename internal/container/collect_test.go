package container

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestIsFull(t *testing.T) {
	for _, c := range []struct {
		heap, live int64
		want       bool
	}{{160, 80, false}, {161, 90, true}, {200, 160, false}, {201, 160, true}} {
		if got := isFull(256<<20, c.heap<<20, c.live<<20); got != c.want {
			t.Errorf("a heap of %d MiB, with %d alive: %v", c.heap, c.live, got)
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
		"full":        {256, 140, func() {}, 1},
		"not full":    {384, 140, func() {}, 0},
		"roomy":       {512, 280, func() {}, 0},
		"own limit":   {256, 140, func() { debug.SetMemoryLimit(1 << 30) }, 0},
		"own percent": {256, 140, func() { debug.SetGCPercent(200) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withDefaultCollector(t)
			memory = func() int64 { return c.mib << 20 }
			c.tune()
			live := make([]byte, c.live<<20)
			runtime.GC()
			garbage = make([]byte, len(live)/3)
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
