package dispatch

import "time"

// preciseTimer waits for the last millisecond before attempts are due. Go's own timers may be up to
// 1 ms late then: when the processors are idle, Go waits for them in epoll, in whole milliseconds.
//
// So the caller sets its Go timer a little too early (untilNextStep). From then on, a timer of the
// kernel waits in its own goroutine. The Go timer is also set for the due time itself, as a
// fallback.
type preciseTimer struct {
	kernel *kernelTimer // created when it is first needed
	woke   chan bool    // receives the result of each wait; false if the kernel timer failed

	waiting bool
	until   time.Time // the end of the newest wait
	off     bool      // there is no kernel timer, or the clock is simulated (testing/synctest)
}

const (
	// kernelLead is how long before the due time the kernel timer takes over: slightly more than a
	// Go timer may be late.
	kernelLead = 1_200 * time.Microsecond

	// kernelRest is the minimum time between the ends of two waits. If attempts are due more often,
	// the processors are busy, and Go's timers are precise.
	kernelRest = 5 * time.Millisecond
)

func newPreciseTimer() preciseTimer { return preciseTimer{woke: make(chan bool, 1)} }

// untilNextStep returns for how long the caller must set its Go timer: until shortly before the due
// time, when it calls untilNextStep again. That call starts the kernel timer, and returns the time
// left.
func (p *preciseTimer) untilNextStep(due time.Time) time.Duration {
	left := time.Until(due)
	switch {
	case p.off || p.waiting || due.Sub(p.until) < kernelRest || left <= 0:
	case left > kernelLead:
		return left - kernelLead
	default:
		p.startKernelTimer(due)
	}
	return left
}

// startKernelTimer starts the kernel timer in its own goroutine. Its end is reported on woke.
func (p *preciseTimer) startKernelTimer(due time.Time) {
	if p.kernel == nil {
		var err error
		if p.kernel, err = newKernelTimer(); err != nil {
			p.off = true
			return
		}
	}
	p.until, p.waiting = due, true
	kernel := p.kernel
	go func() { p.woke <- kernel.wait(due) }()
}

// waitEnded records what woke has reported. If the kernel timer failed, it is not used again.
func (p *preciseTimer) waitEnded(ok bool) {
	p.waiting = false
	p.off = !ok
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
