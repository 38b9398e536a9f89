package dispatch

import (
	"time"

	"github.com/chronos-go/chronos/internal/base/fakeclock"
)

// preciseTimer waits for the last millisecond before attempts are due. Go's own timers may be up to
// 1 ms late then: when the processors are idle, Go waits for them in epoll, in whole milliseconds.
//
// So the caller sets its Go timer a little too early (untilNextStep). From then on, a timer of the
// kernel waits in its own goroutine. The Go timer is also set for the due time itself, as a
// fallback.
type preciseTimer struct {
	kernel *kernelTimer // created when it is first needed
	woke   chan bool    // receives the result of each wait; false if the kernel timer failed

	waiting  bool
	lastDue  time.Time // the end of the newest wait
	disabled bool      // there is no kernel timer, or the clock is simulated (testing/synctest)
}

const (
	// kernelLead is how long before the due time the kernel timer takes over: slightly more than a
	// Go timer may be late.
	kernelLead = 1_200 * time.Microsecond

	// kernelMinInterval is the minimum time between the ends of two waits. If attempts are due more often,
	// the processors are busy, and Go's timers are precise.
	kernelMinInterval = 5 * time.Millisecond
)

func newPreciseTimer() preciseTimer {
	return preciseTimer{woke: make(chan bool, 1), disabled: fakeclock.InUse()}
}

// untilNextStep returns how long the caller must sleep on a Go timer before it calls again. Go
// timers may be 1 ms late, so the first sleep ends kernelLead before due. The next call starts a
// precise kernel timer for the rest, and the Go timer is only a fallback.
func (p *preciseTimer) untilNextStep(due time.Time) time.Duration {
	left := time.Until(due)
	busy := due.Sub(p.lastDue) < kernelMinInterval // on busy processors, Go timers are precise
	switch {
	case p.disabled || p.waiting || busy || left <= 0: // start no kernel timer
	case left > kernelLead:
		return left - kernelLead
	default:
		p.startKernelTimer(due)
	}
	return left
}

// startKernelTimer waits for due in a new goroutine, on a timer of the operating system, which is
// more precise than Go's. Then p.woke receives whether the wait worked. If there is no such timer,
// it disables p.
func (p *preciseTimer) startKernelTimer(due time.Time) {
	if p.kernel == nil {
		var err error
		if p.kernel, err = newKernelTimer(); err != nil {
			p.disabled = true
			return
		}
	}
	p.lastDue = due
	p.waiting = true
	kernel := p.kernel
	go func() { p.woke <- kernel.wait(due) }()
}

// waitEnded records what woke has reported. If the kernel timer failed, it is not used again.
func (p *preciseTimer) waitEnded(ok bool) {
	p.waiting = false
	p.disabled = !ok
}

// close waits for the end of a current wait, and closes the kernel timer.
func (p *preciseTimer) close() {
	if p.waiting {
		p.waitEnded(<-p.woke)
	}
	if p.kernel != nil {
		p.kernel.close()
	}
}
