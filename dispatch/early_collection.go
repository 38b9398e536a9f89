package dispatch

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/fakeclock"
)

// A collection of Go's heap takes about as long as the start of a crowd, and the two delay each other. So a collection that
// the crowd would cause begins a moment before the crowd is due.

const (
	// crowdMin is how many attempts must share a start time. Fewer start within milliseconds.
	crowdMin = 2_000
	// collectionLead is how long before the crowd a collection begins.
	collectionLead = 150 * time.Millisecond
	// collectableMax is the live heap above which a collection takes longer than that.
	collectableMax = 256 << 20
	// bytesPerStart is what the process may allocate for each attempt of a crowd, until all have started.
	bytesPerStart = 2 << 10
)

// earlyCollector runs a collection before a crowd. Only the goroutine of startWhenDue uses it.
type earlyCollector struct {
	readHeap func() heapUse // nil on a simulated clock, where a collection takes no time
	collect  func()

	checkedFor time.Time // the start of the last crowd that it has looked at
	running    sync.WaitGroup
}

// heapUse has the sizes of Go's heap, in bytes.
type heapUse struct {
	live    uint64 // after the last collection
	current uint64
	goal    uint64 // by which the next collection ends
}

func newEarlyCollector() *earlyCollector {
	if fakeclock.InUse() {
		return &earlyCollector{}
	}
	return &earlyCollector{readHeap: readHeapUse, collect: runtime.GC}
}

func readHeapUse() heapUse {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	metrics.Read(samples)
	return heapUse{live: samples[0].Value.Uint64(), current: samples[1].Value.Uint64(), goal: samples[2].Value.Uint64()}
}

// gainsFromCollection reports whether allocating so many bytes may cause a collection, but would not after a quick one now.
func (h heapUse) gainsFromCollection(bytes uint64) bool {
	room := (max(h.goal, h.live) - h.live) / 10 * 7 // Go begins none in the first 70 % of the way to its goal
	return h.live <= collectableMax && bytes <= room && h.current+bytes > h.live+room
}

// prepare begins a collection if it is time to, for so many attempts that start next, at start. It returns how long the
// caller may sleep until it calls again.
func (c *earlyCollector) prepare(attempts int, start, now time.Time) (sleep time.Duration) {
	left := start.Sub(now)
	switch {
	case c.readHeap == nil || attempts < crowdMin || start.Sub(c.checkedFor).Abs() < collectionLead:
	case left > collectionLead:
		return left - collectionLead
	case left > collectionLead/2: // a later one would not end in time
		c.checkedFor = start
		if h := c.readHeap(); h.gainsFromCollection(uint64(attempts) * bytesPerStart) {
			c.running.Go(c.collect)
		}
	}
	return clockCheck
}
