package container

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/fstest"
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

func TestLimitHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for name, c := range map[string]struct {
		memory, before, want int64
		gogc, heap           int
		env                  string
	}{
		"small":     {150 << 20, unlimited, 100 << 20, 100, 50 << 20, ""},
		"tiny":      {48 << 20, unlimited, leastLimit, 100, 0, ""},
		"roomy":     {roomy, unlimited, unlimited, 100, 0, ""},
		"own limit": {120 << 20, 1 << 30, 1 << 30, 100, 0, ""},
		"own GOGC":  {120 << 20, unlimited, unlimited, 20, 0, ""},
		"off":       {120 << 20, unlimited, unlimited, 100, 0, "off"},
		"ballast":   {120 << 20, unlimited, unlimited, 100, 61 << 20, ""},
	} {
		t.Setenv("GOMEMLIMIT", c.env)
		debug.SetGCPercent(c.gogc)
		debug.SetMemoryLimit(c.before)
		heap := make([]byte, c.heap)
		runtime.GC()
		_, isSet := limitHeap(c.memory)
		if got := debug.SetMemoryLimit(-1); got != c.want || isSet != (c.want != c.before) {
			t.Errorf("%s: %d, %v", name, got, isSet)
		}
		runtime.KeepAlive(heap)
	}
}
