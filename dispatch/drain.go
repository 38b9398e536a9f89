package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// reportSlack is how much longer than Grace a drain waits until Report has taken all
	// results.
	reportSlack = time.Second
	// warnAfter is how long after their contexts have ended the log names handlers that have
	// not returned.
	warnAfter = time.Second
	// maxNamed is how many handlers an error of Drain names.
	maxNamed = 10
)

// Drain stops starting attempts. Waiting ones are requeued at once (HandedBack), and running
// ones may finish until ctx ends. Then their contexts end with ErrDraining, and an attempt
// whose handler returns an error is requeued.
//
// Drain waits up to Grace longer for the handlers, and until Report has taken their results. If
// handlers did not return, the error wraps ErrStuck and names them.
func (d *Dispatcher) Drain(ctx context.Context) error {
	return d.drain(ctx, ErrDraining)
}

// Resume lets attempts start again after Drain has returned. After Close it does nothing.
func (d *Dispatcher) Resume() { d.ResumeUntil(context.Background()) }

// Close drains, without time to finish, unless that was done before. Then it ends the timer
// goroutine. Attempts that are assigned later are requeued. It does not wait for handlers that
// were already reported as stuck; Stuck counts them. Close may be called more than once.
func (d *Dispatcher) Close() {
	d.closeOnce.Do(func() {
		d.mu.Lock()
		close(d.quit) // under the lock, because Resume reads it
		d.mu.Unlock()
		// With a context that has already ended, running attempts are stopped at once.
		endedCtx, cancel := context.WithCancel(context.Background())
		cancel()
		err := d.drain(endedCtx, errClosed)
		<-d.done
		d.closeConnections()
		if err != nil && !errors.Is(err, ErrStuck) {
			d.log.Warn("chronos: closed before all results were taken", "error", err)
		}
	})
}

// drain does the work of Drain and Close. It requeues waiting attempts for the given reason, and
// waits for running ones until ctx ends. Then it ends their contexts, and waits for at most Grace
// longer. If handlers ignore that, it logs their names after a second: the process may be killed
// before Grace has passed.
func (d *Dispatcher) drain(ctx context.Context, reason error) error {
	d.mu.Lock()
	d.refusal = reason
	d.signalDrainLocked()
	batch := append(d.takeDueIfLocked(func(*Attempt) bool { return true }), d.waiting.takeAll()...)
	for _, a := range batch {
		a.setState(ending)
	}
	idle := make(chan struct{}) // closed when all attempts have been reported
	if len(d.live) == 0 {
		close(idle)
	} else {
		d.drainWaiters = append(d.drainWaiters, idle)
	}
	d.mu.Unlock()
	d.handBack(batch, reason)

	select { // checked first, because the next select chooses at random if ctx has ended, too
	case <-idle:
		return d.errUnfinished()
	default:
	}
	select {
	case <-idle:
		return d.errUnfinished()
	case <-ctx.Done():
	}
	d.stopRunning()
	limit := time.NewTimer(d.cfg.Grace + reportSlack)
	defer limit.Stop()
	select {
	case <-idle:
		return d.errUnfinished()
	case <-limit.C:
		return d.errUnfinished()
	case <-time.After(warnAfter):
	}
	// The process may be killed before Grace has passed. Then this is the only report.
	if err := d.errUnfinished(); err != nil {
		d.log.Warn("chronos: handlers have not returned since their contexts ended; waiting at most this long", "duration", d.cfg.Grace, "error", err,
			"advice", "pass the handler's context to everything that the handler calls")
	}
	select {
	case <-idle:
	case <-limit.C:
	}
	return d.errUnfinished()
}

// handBack reports that attempts will not start here, so that they are requeued. It does not
// wait.
func (d *Dispatcher) handBack(attempts []*Attempt, reason error) {
	var inOrder []postponedResult // another node must not start the last of a line first
	for _, a := range attempts {
		if a.Slots > 0 {
			inOrder = append(inOrder, postponedResult{a: a, res: notStartedResult(a, HandedBack, reason)})
		} else {
			go d.reportUnstarted(a, HandedBack, reason)
		}
	}
	if len(inOrder) > 0 {
		slices.SortFunc(inOrder, func(x, y postponedResult) int { return cmp.Compare(x.a.Token, y.a.Token) })
		go d.reportPostponed(inOrder)
	}
}

// stopRunning ends the contexts of running attempts. One that was canceled before keeps its
// reason.
func (d *Dispatcher) stopRunning() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.live {
		a.mu.Lock()
		if a.state == starting || a.state == running {
			if a.stopReason == stopNone {
				a.stopReason = stopDrain
			}
			d.stopLocked(a, ErrDraining)
		}
		a.mu.Unlock()
	}
}

// errUnfinished returns an error that names the handlers which have not returned, and says how many
// results Report has not taken. It returns nil if there are none of both.
func (d *Dispatcher) errUnfinished() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var names []string
	addName := func(a *Attempt) {
		names = append(names, fmt.Sprintf("%s (job %s, attempt %d of %s)", a.target(), a.Job, a.Number, a.ID))
	}
	for a := range d.stuck {
		addName(a)
	}
	unreported := 0
	for _, a := range d.live {
		a.mu.Lock()
		switch a.state {
		case starting, running:
			addName(a)
		case ending:
			unreported++
		}
		a.mu.Unlock()
	}
	var parts []string
	if unreported > 0 {
		parts = append(parts, fmt.Sprintf("%d results were not taken", unreported))
	}
	if len(names) == 0 {
		if parts == nil {
			return nil
		}
		return fmt.Errorf("dispatch: %s", parts[0])
	}
	slices.Sort(names)
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	parts = append(parts, strings.Join(names, ", "))
	return fmt.Errorf("%w: %s", ErrStuck, strings.Join(parts, "; "))
}
