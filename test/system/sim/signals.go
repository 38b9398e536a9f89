package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// timedOut stands for ErrNoSignal among the values of signals.
const timedOut = "no signal"

// signalRef names a signal of a workflow.
type signalRef struct{ workflow, signal string }

// signalsOf returns the signals that a waiter awaits, in that order.
func (w *world) signalsOf(waiter string) []signalRef {
	return []signalRef{{waiter, "first"}, {waiter, "second"}}[:1+random(w.seed, "signals", waiter).IntN(2)]
}

func (w *world) timeoutOf(ref signalRef) time.Duration {
	switch r := random(w.seed, "timeout", ref); r.IntN(8) {
	case 0, 1:
		return 0 // none
	case 2:
		return -1 // it has passed
	case 3:
		return w.profile.Commit / 2 // it may pass before the wait is stored
	default:
		return randomDuration(r, w.profile.Unit, 4*w.profile.Unit)
	}
}

// handleWaiter awaits its signals, and notes each result.
func (p *proc) handleWaiter(ctx context.Context, x chronos.Execution, name string) error {
	r := random(p.w.seed, name, x.Attempt)
	for _, ref := range p.w.signalsOf(name) {
		p.w.log.beginAwait(ref)
		value, err := chronos.Await[string](ctx, ref.signal, p.w.timeoutOf(ref))
		if errors.Is(err, chronos.ErrNoSignal) {
			value = timedOut
		} else if err != nil {
			// A signal may come between the look of the attempt and its end.
			return errors.Join(err, p.work(ctx, work{}, randomDuration(r, 0, p.w.profile.Unit/4)))
		}
		p.noteResult(&p.w.log.workflows.received, x, waitResult{workflow: name, signal: ref.signal, value: value}, ref.signal+" is "+value)
	}
	return p.linger(ctx, x, name)
}

func (l *log) beginAwait(ref signalRef) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.workflows.began[ref] == 0 {
		l.workflows.began[ref] = now()
	}
}

// playWaiter gives each signal of a waiter two senders. Now and then it cancels the waiter, and may redrive it.
func (c *caller) playWaiter(name, exec string) {
	for _, ref := range c.w.signalsOf(name) {
		for i := range 2 {
			c.w.startCaller(func(c *caller) {
				if c.awaitMomentFor(ref) {
					c.repeatUntilAnswered(func() *call { return c.signalOn(c.pickProc(), ref, exec) })
				}
			}, name, ".", ref.signal, i)
		}
	}
	if c.rand.IntN(6) == 0 {
		if c.cancelSoon(exec); c.rand.IntN(2) == 0 && c.waitLong(2) {
			c.redrive(exec)
		}
	}
}

// awaitMomentFor waits until a signal is to be sent: at any time, or mostly very close to its timeout. It returns false once
// the simulation has ended.
func (c *caller) awaitMomentFor(ref signalRef) bool {
	pro, l := c.w.profile, c.w.log
	if c.rand.IntN(5) == 0 {
		return c.w.sleep(randomDuration(c.rand, 0, 2*pro.Unit))
	}
	for range 40 { // a canceled waiter never begins
		l.mu.Lock()
		began := l.workflows.began[ref]
		l.mu.Unlock()
		if began != 0 {
			offsets := []time.Duration{-pro.Commit, -1, 0, 0, 1, pro.Commit, randomDuration(c.rand, 0, pro.Unit)}
			return c.w.sleep(time.Duration(began-now()) + c.w.timeoutOf(ref) + offsets[c.rand.IntN(len(offsets))])
		}
		if !c.w.sleep(pro.Unit / 2) {
			return false
		}
	}
	return true
}

// signalOn sends a signal through a process, which may be nil. The value is the ID of the call, so it shows which call has won.
func (c *caller) signalOn(p *proc, ref signalRef, exec string) *call {
	if p == nil {
		return nil
	}
	byKey := c.rand.IntN(2) == 0
	logged := c.callOn(p, "signal", waiterJob, ref.workflow+" "+ref.signal, func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		if byKey {
			return nil, p.waiters.Signal(ctx, ref.workflow, ref.signal, logged.id)
		}
		return nil, s.Signal(ctx, exec, ref.signal, fmt.Appendf(nil, "%q", logged.id))
	})
	c.w.log.mu.Lock()
	defer c.w.log.mu.Unlock()
	c.w.log.workflows.sent[ref] = append(c.w.log.workflows.sent[ref], logged)
	return logged
}

// sendMissingSignals sends those signals of a waiter that have no timeout, and no acknowledged call.
func (c *caller) sendMissingSignals(p *proc, waiter chronos.Execution) {
	for _, ref := range c.w.signalsOf(waiter.Key) {
		if c.w.timeoutOf(ref) == 0 && !slices.ContainsFunc(c.w.log.workflows.sent[ref], (*call).acked) {
			c.signalOn(p, ref, waiter.ID)
		}
	}
}
