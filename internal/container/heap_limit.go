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
	// peakLasts is longer than Badger needs its buffers.
	peakLasts = 5 * time.Second
)

// LimitHeap gives Go's collector a soft limit in a small container, unless the program has its own settings.
func LimitHeap(log *slog.Logger) {
	if l := newHeapLimit(memory()); l != nil {
		log.Info("chronos: set Go's memory limit for this small container; GOMEMLIMIT overrides it", "limit", l.bytes)
		l.followCollections()
	}
}

// heapLimit is a limit that Chronos has set. It gives way to a heap that stays large, or the collector would never rest.
type heapLimit struct {
	usual, bytes int64
	since        time.Time
	lowest       int64 // of the live heap, since then
}

func readMetric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func currentLimit() int64 { return readMetric("/gc/gomemlimit:bytes") }

// newHeapLimit sets the limit for a container, or returns nil.
func newHeapLimit(memory int64) *heapLimit {
	const defaultGOGC = 100
	if memory >= roomy || os.Getenv("GOMEMLIMIT")+os.Getenv("GOGC") != "" || readMetric("/gc/gogc:percent") != defaultGOGC || currentLimit() != unlimited {
		return nil
	}
	usual := max(memory/3*2, leastLimit) // the rest is for the program's code, for mapped files and for the kernel
	debug.SetMemoryLimit(usual)
	return &heapLimit{usual: usual, bytes: usual}
}

// followCollections calls adjust after each collection. That needs no timer, and outlasts the scheduler, as the limit does.
func (l *heapLimit) followCollections() {
	runtime.AddCleanup(new(*byte), func(l *heapLimit) {
		if l.adjust(readMetric("/gc/heap/live:bytes"), time.Now()) {
			l.followCollections()
		}
	}, l)
}

// adjust leaves room for garbage of half the lasting heap. It returns false if the program has set its own limit.
func (l *heapLimit) adjust(live int64, now time.Time) bool {
	if currentLimit() != l.bytes {
		return false
	}
	l.lowest = min(l.lowest, live)
	if now.Sub(l.since) >= peakLasts {
		l.bytes = max(l.usual, l.lowest/2*3)
		debug.SetMemoryLimit(l.bytes)
		l.since = now
		l.lowest = live
	}
	return true
}
