package container

import (
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// leastLimit keeps a quiet service from collecting all the time: Go counts the untouched part of a memtable, too.
	leastLimit = 80 << 20
	// leastGarbage lets the collector rest if stacks or gaps fill the limit and little heap is alive. Go keeps 1 MiB of it back.
	leastGarbage = 8 << 20
	// peakLasts is longer than Badger needs its buffers.
	peakLasts = 5 * time.Second
)

// LimitHeap gives Go's collector a soft limit in a tiny container, unless the program has its own settings.
func LimitHeap(log *slog.Logger) {
	if l := newHeapLimit(memory()); l != nil {
		log.Info("chronos: set Go's memory limit for this small container; GOMEMLIMIT overrides it", "limit", l.bytes)
		l.followCollections()
	}
}

// heapLimit is a limit that Chronos has set. It gives way to memory that stays in use, or the collector would never rest.
type heapLimit struct {
	usual, bytes int64
	since        time.Time
	lowest       int64 // of the needed limits, since then
}

func readMetric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func currentLimit() int64 { return readMetric("/gc/gomemlimit:bytes") }

// isCollectorTuned reports whether the collector has a limit, or other settings than Go's own.
func isCollectorTuned() bool {
	const defaultGOGC = 100
	return os.Getenv("GOMEMLIMIT")+os.Getenv("GOGC") != "" || readMetric("/gc/gogc:percent") != defaultGOGC || currentLimit() != unlimited
}

// newHeapLimit sets the limit for a container, or returns nil.
func newHeapLimit(memory int64) *heapLimit {
	if memory >= tiny || isCollectorTuned() {
		return nil
	}
	usual := max(memory/3*2, leastLimit) // the rest is for the program's code, for mapped files and for the kernel
	debug.SetMemoryLimit(usual)
	return &heapLimit{usual: usual, bytes: usual}
}

// followCollections calls adjust after each collection. That needs no timer, and outlasts the scheduler, as the limit does.
func (l *heapLimit) followCollections() {
	runtime.AddCleanup(new(*byte), func(l *heapLimit) {
		if l.adjust(readUsage(), time.Now()) {
			l.followCollections()
		}
	}, l)
}

// usage is the memory that Go counts against its limit.
type usage struct {
	held     int64 // the two parts below, garbage, and free pages that Go has not returned
	live     int64 // objects on the heap
	overhead int64 // stacks, the gaps between objects, and the runtime's own memory
}

func readUsage() usage {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples) // in one call, because memory moves between the classes
	overhead := samples[0].Value.Uint64()
	for _, s := range samples[1:] {
		overhead -= s.Value.Uint64()
	}
	held := samples[0].Value.Uint64() - samples[1].Value.Uint64()
	return usage{held: int64(held), live: readMetric("/gc/heap/live:bytes"), overhead: int64(overhead)}
}

// neededLimit returns a limit with room for garbage of half the live heap.
func (u usage) neededLimit() int64 { return u.overhead + u.live + max(u.live/2, leastGarbage) }

// adjust sets the limit that the lasting usage needs. It returns false if the program has set its own limit.
func (l *heapLimit) adjust(u usage, now time.Time) bool {
	if currentLimit() != l.bytes {
		return false
	}
	needed := u.neededLimit()
	l.lowest = min(l.lowest, needed)
	if now.Sub(l.since) >= peakLasts {
		l.bytes = max(l.usual, l.lowest)
		debug.SetMemoryLimit(l.bytes)
		l.since = now
		l.lowest = needed
	}
	return true
}
