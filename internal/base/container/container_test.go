package container

import (
	"log/slog"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/fstest"
	"time"
)

func system(groups string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range map[string]string{
		"proc/self/cgroup":                           groups,
		"sys/fs/cgroup/pod/memory.max":               "200\n",
		"sys/fs/cgroup/pod/free/memory.max":          "max\n",
		"sys/fs/cgroup/pod/small/memory.max":         "100\n",
		"sys/fs/cgroup/memory/memory.limit_in_bytes": "300\n",
	} {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

var memoryByGroups = map[string]int64{
	"":                                unlimited,
	"0::/\n":                          unlimited,
	"2:cpu:/pod\n":                    unlimited,
	"0::/pod/free\n":                  200,
	"0::/pod/small\n":                 100,
	"4:cpu,memory:/docker/1f\n0::/\n": 300,
}

func TestReadMemory(t *testing.T) {
	for groups, want := range memoryByGroups {
		if got := readMemory(system(groups)); got != want {
			t.Errorf("%q: %d", groups, got)
		}
	}
}

func FuzzReadMemory(f *testing.F) {
	for groups := range memoryByGroups {
		f.Add(groups)
	}
	f.Fuzz(func(t *testing.T, groups string) {
		if got := readMemory(system(groups)); got < 100 {
			t.Error(got)
		}
	})
}

func withDefaultCollector(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	percent := debug.SetGCPercent(100)
	limit := debug.SetMemoryLimit(unlimited)
	t.Cleanup(func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	})
}

func TestNewHeapLimit(t *testing.T) {
	for name, c := range map[string]struct {
		memory, want int64
		tune         func()
	}{
		"small":       {150 << 20, 100 << 20, func() {}},
		"tiny":        {48 << 20, leastLimit, func() {}},
		"256 MiB":     {256 << 20, unlimited, func() {}},
		"own limit":   {150 << 20, 1 << 30, func() { debug.SetMemoryLimit(1 << 30) }},
		"own percent": {150 << 20, unlimited, func() { debug.SetGCPercent(20) }},
		"GOGC":        {150 << 20, unlimited, func() { t.Setenv("GOGC", "100") }},
		"GOMEMLIMIT":  {150 << 20, unlimited, func() { t.Setenv("GOMEMLIMIT", "off") }},
	} {
		withDefaultCollector(t)
		c.tune()
		if newHeapLimit(c.memory); currentLimit() != c.want {
			t.Errorf("%s: %d", name, currentLimit())
		}
	}
}

func TestLimitGivesWayToALastingHeap(t *testing.T) {
	withDefaultCollector(t)
	l := newHeapLimit(150 << 20)
	now := time.Now()
	for i, step := range []struct{ live, limit int64 }{{30, 100}, {90, 100}, {90, 100}, {120, 100}, {120, 135}, {30, 135}, {90, 100}} {
		now = now.Add(peakLasts / 2)
		if !l.adjust(usage{live: step.live << 20}, now) || currentLimit() != step.limit<<20 {
			t.Errorf("step %d: %d MiB", i, currentLimit()>>20)
		}
	}
	debug.SetMemoryLimit(1 << 30)
	if l.adjust(usage{}, now.Add(time.Hour)) || currentLimit() != 1<<30 {
		t.Error("the program's own limit does not stay")
	}
}

func TestLimitFollowsCollections(t *testing.T) {
	withDefaultCollector(t)
	heap := make([]byte, 100<<20)
	defer runtime.KeepAlive(heap)
	defer func(read func() int64) { memory = read }(memory)
	memory = func() int64 { return 150 << 20 }
	runtime.GC()
	LimitHeap(slog.New(slog.DiscardHandler))
	for range 1000 {
		if runtime.GC(); currentLimit() >= 150<<20 && currentLimit() != unlimited {
			return
		}
		time.Sleep(peakLasts / 50)
	}
	t.Error("the limit does not rise")
}

func TestSizes(t *testing.T) {
	before := memory
	t.Cleanup(func() { memory = before })
	for _, c := range []struct {
		mib         int64
		small, tiny bool
	}{{255, true, true}, {256, true, false}, {511, true, false}, {512, false, false}} {
		memory = func() int64 { return c.mib << 20 }
		if IsSmall() != c.small || IsTiny() != c.tiny {
			t.Errorf("%d MiB: small %v, tiny %v", c.mib, IsSmall(), IsTiny())
		}
	}
}

func TestIsRoomy(t *testing.T) {
	before := memory
	t.Cleanup(func() { memory = before })
	withDefaultCollector(t)
	for _, c := range []struct {
		container, limit int64
		want             bool
	}{{roomy, roomy, true}, {roomy - 1, unlimited, false}, {unlimited, roomy - 1, false}} {
		memory = func() int64 { return c.container }
		debug.SetMemoryLimit(c.limit)
		if IsRoomy() != c.want {
			t.Errorf("%+v", c)
		}
	}
}
