package dispatch

import (
	"math"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// The load is the number of goroutines that wait for a processor. Go reports it from release 1.26 on. With an
// older release, a probe estimates it from how long a goroutine waits for its turn.

const (
	// loadMetric is the runtime's name for the load.
	loadMetric = "/sched/goroutines/runnable:goroutines"
	// unknownLoad stands for the load while the probe has no recent estimate. It is higher than any real load.
	unknownLoad = math.MaxInt32 / 4
	// timeSlice is how long a goroutine computes before another gets its turn: Go preempts it after 10 ms, but
	// checks only every 10 ms.
	timeSlice = 20 * time.Millisecond
	// estimateLasts is how long an estimate is used. It is shorter than timeSlice, so that each processor starts
	// at most one CPU-bound handler on the same estimate.
	estimateLasts = 5 * time.Millisecond
	// estimateSpread is by what factor two estimates of the same load may differ.
	estimateSpread = 2
)

// reportedLoad returns a function that reads a metric of the runtime, nil if this release of Go lacks it.
func reportedLoad(metric string) func() int {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return nil
	}
	return func() int {
		metrics.Read(sample)
		return int(sample[0].Value.Uint64())
	}
}

// loadProbe estimates the load.
type loadProbe struct {
	yield           func() // runtime.Gosched
	countProcessors func() int
	ready           func() // called after each estimate

	probing atomic.Bool
	newest  atomic.Pointer[reading]
}

// read returns a recent estimate. If there is none, it starts an estimate in the background, and returns
// unknownLoad.
func (p *loadProbe) read() int {
	if r := p.newest.Load(); r != nil && time.Since(r.at) < estimateLasts {
		return r.load
	}
	if p.probing.CompareAndSwap(false, true) {
		go p.estimate()
	}
	return unknownLoad
}

// estimate yields the processor, and computes the load from how long it waits for its next turn. It takes the
// longer of two waits, because Go sometimes runs a goroutine out of turn.
func (p *loadProbe) estimate() {
	var longest time.Duration
	for range 2 {
		began := time.Now()
		p.yield()
		longest = max(longest, time.Since(began))
	}
	turns := int(longest.Round(timeSlice) / timeSlice)
	p.newest.Store(&reading{at: time.Now(), load: turns * p.countProcessors()})
	p.probing.Store(false)
	p.ready()
}
