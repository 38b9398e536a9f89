package dispatch

import (
	"math"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// The load is the number of goroutines that wait for a processor. Go reports it from release 1.26 on. With
// an older one, a probe estimates it from how long a goroutine waits for its turn.

const (
	// loadMetric is the runtime's name for the load.
	loadMetric = "/sched/goroutines/runnable:goroutines"
	// unknownLoad is the load until the probe has had its turn. It is higher than any real one.
	unknownLoad = math.MaxInt32 / 4
	// timeSlice is how long a goroutine computes before another gets its turn: Go allows it 10 ms, and looks
	// every 10 ms.
	timeSlice = 20 * time.Millisecond
	// estimateLasts is how long an estimate is used. It is shorter than timeSlice, so one estimate admits at
	// most one handler that computes for each processor.
	estimateLasts = 5 * time.Millisecond
	// estimateSpread is by what factor two estimates of the same load may differ.
	estimateSpread = 2
)

// reportedLoad returns a function that reads a metric of the runtime, nil if this release of Go lacks it.
func reportedLoad(metric string) func() int {
	sample := []metrics.Sample{{Name: metric}}
	if metrics.Read(sample); sample[0].Value.Kind() != metrics.KindUint64 {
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

// read returns a recent estimate. If there is none, it returns unknownLoad and has one made.
func (p *loadProbe) read() int {
	if r := p.newest.Load(); r != nil && time.Since(r.at) < estimateLasts {
		return r.load
	}
	if p.probing.CompareAndSwap(false, true) {
		go p.estimate()
	}
	return unknownLoad
}

// estimate lets the goroutines that wait go first. It takes the longer of two waits, because Go sometimes
// serves a goroutine out of turn.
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
