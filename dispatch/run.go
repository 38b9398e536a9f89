package dispatch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"
)

var errGoexit = errors.New("handler called runtime.Goexit")

// run runs one attempt, from its start to its result, in the attempt's goroutine. It passes
// most webhooks on to a worker.
func (d *Dispatcher) run(a *Attempt) {
	a.load()
	begun := d.markRunning(a)
	d.addPendingCalls(-1)
	if !begun {
		d.reportNotStarted(a)
		return
	}
	receiver, ok := d.workers.receiverOf(a)
	if !ok {
		d.callAndReport(a)
		return
	}
	if transportOf(d.client) != nil {
		d.startWebhookTimer(a)
	}
	d.workers.send(receiver, a)
}

// callAndReport calls the handler or webhook of a running attempt, and reports its result.
func (d *Dispatcher) callAndReport(a *Attempt) (r callResult) {
	if a.timeout() > 0 {
		release := d.enforceTimeout(a)
		defer release()
	}
	// invoke replaces errGoexit, unless the handler calls runtime.Goexit. The deferred call reports
	// the result in both cases.
	r = callResult{err: errGoexit}
	defer func() { d.handlerReturned(a, r) }()
	d.invoke(a, &r)
	return r
}

// markRunning makes the last decision before the handler is called. It returns false if the handler
// must not be called: the attempt was canceled or revoked, the node is stopping, or there is no
// such handler. Otherwise the attempt counts as running.
func (d *Dispatcher) markRunning(a *Attempt) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if d.cfg.MayStart != nil && !d.cfg.MayStart(a) {
		a.revoked = true
	}
	handlerMissing := a.handlerFunc == nil && a.Webhook == nil
	if a.revoked || a.ctx.Err() != nil || handlerMissing || d.stopping() {
		d.countStopped(a) // takeNext has counted it in advance
		a.state = ending
		return false
	}
	a.state = running
	a.started = time.Now()
	return true
}

// reportNotStarted reports a due attempt whose handler was not called, with the reason. Unless it
// was canceled, the outcome is HandedBack, which requeues it.
func (d *Dispatcher) reportNotStarted(a *Attempt) {
	var res *Result
	cause := context.Cause(a.ctx)
	switch {
	case a.stopReason == stopCancel:
		res = notStartedResult(a, Canceled, cause)
	case cause != nil:
		res = notStartedResult(a, HandedBack, cause)
	case d.awaitDrain(): // the node is stopping
		res = notStartedResult(a, HandedBack, ErrDraining)
	default:
		res = notStartedResult(a, HandedBack, fmt.Errorf("this node has no handler %q; "+
			"register it before Run, on every node that shall run the job", a.Handler))
	}
	d.callAfterAndReport(a, res)
}

// invoke calls the handler, or sends the webhook, and stores the outcome in r. A panic becomes an
// error. If the handler calls runtime.Goexit, r stays as it was.
func (d *Dispatcher) invoke(a *Attempt, r *callResult) {
	defer func() {
		if p := recover(); p != nil {
			*r = callResult{
				err:      fmt.Errorf("panic: %v", p),
				panicked: true,
				stack:    stackOfPanic(),
			}
			r.panicErr, _ = p.(error) // not wrapped in err, where Permanent and RetryAfter would take effect
		}
	}()
	ctx := d.callBeforeAttempt(a)
	if len(d.cfg.Around) > 0 && a.ctx.Err() != nil { // Around took too long: another node may have the attempt by now
		*r = callResult{err: context.Cause(a.ctx)}
		return
	}
	if a.Webhook != nil {
		*r = d.sendWebhook(ctx, a)
		return
	}
	*r = callResult{err: a.handlerFunc(ctx, a)}
}

// stackOfPanic returns the stack of a panic, without the frames that handle it.
func stackOfPanic() string {
	stack := debug.Stack()
	if i := bytes.Index(stack, []byte("\npanic(")); i >= 0 {
		stack = stack[i+1:]
	}
	return string(stack)
}

// handlerReturned makes and reports the result of an attempt whose handler has returned. An attempt
// that failed because the node is stopping is requeued. If the attempt was abandoned before, it
// already has a result.
func (d *Dispatcher) handlerReturned(a *Attempt, call callResult) {
	a.mu.Lock()
	abandoned := a.state == stuck
	if !abandoned {
		a.state = ending
		d.countStopped(a)
	}
	if a.abandonTimer != nil {
		a.abandonTimer.Stop()
	}
	a.mu.Unlock()
	at := time.Now()
	if a.queue != nil {
		a.queue.noteReturn(at.Sub(a.started), a.hasSlot.Load())
	}
	d.startDelayed()
	switch {
	case abandoned:
		d.stuckHandlerReturned(a)
	case call.err == nil && call.httpStatus == 0: // a handler has succeeded; a webhook would have a status
		a.output.seal()
		a.cancel(nil) // ends what the handler left running
		// postponeResult postpones the report while other due handlers still have to be called.
		if !d.postponeResult(postponedResult{a: a, at: at}) {
			d.callAfterAndReport(a, newResult(a, call, at))
		}
	default:
		res := newResult(a, call, at)
		a.cancel(nil)
		mayBeInterrupted := res.Outcome == Failed && !call.panicked && call.httpStatus == 0 && !res.Permanent
		if mayBeInterrupted && d.interruptedByStop(call.err) {
			res.Outcome = HandedBack
		}
		if !d.postponeResult(postponedResult{a, at, res}) {
			d.callAfterAndReport(a, res)
		}
	}
}

// stuckHandlerReturned cleans up when a handler finally returns after it had ignored its ended
// context for too long. The attempt was abandoned as stuck then, so the handler's own result is
// dropped.
func (d *Dispatcher) stuckHandlerReturned(a *Attempt) {
	d.mu.Lock()
	delete(d.stuck, a)
	d.mu.Unlock()
	d.log.Info("chronos: handler of an abandoned attempt has returned; dropping its result", a.logAttrs()...)
	// If it was stuck inside Config.Around, the functions returned from there are still to be called.
	d.callAfterAttempt(a, stuckResult(a, d.cfg.Grace))
	d.requeueStuck(a)
}

// requeueStuck is called when a handler returns after its attempt was reported as stuck. If the
// stop of the node had ended the attempt, it reports a second result, HandedBack, which requeues
// it. That is safe, because no other node can have received the attempt meanwhile.
func (d *Dispatcher) requeueStuck(a *Attempt) {
	const panicked, isTimeoutError = false, true // a stuck handler has timed out if its deadline has passed
	if a.revoked || outcome(a.ctx, a.stopReason, panicked, isTimeoutError) != HandedBack {
		return
	}
	res := a.commonResult(time.Now())
	res.Outcome = HandedBack
	res.Started = a.started
	res.Error = a.errorText("returned after it had been given up as stuck while the node stopped")
	d.callReport(a, res)
}

// abandonAfterLocked abandons a running attempt after the given time, unless it is to be abandoned
// sooner.
func (d *Dispatcher) abandonAfterLocked(a *Attempt, wait time.Duration) {
	until := time.Now().Add(wait)
	switch {
	case a.abandonTimer == nil:
		a.abandonTimer = time.AfterFunc(wait, func() { d.abandon(a) })
	case until.Before(a.abandonAt):
		a.abandonTimer.Reset(wait)
	default:
		return
	}
	a.abandonAt = until
}

// stopLocked ends the context of an attempt that is starting or running. If a running handler has
// not returned after Config.Grace, the attempt is abandoned as stuck. The caller holds a.mu.
func (d *Dispatcher) stopLocked(a *Attempt, cause error) {
	a.cancel(cause)
	if a.queuedFor != nil { // a webhook may still wait for a worker
		go d.workers.endIfQueued(a)
	}
	if a.state == running {
		d.abandonAfterLocked(a, d.cfg.Grace)
	}
}

// abandon stops waiting for a handler that ignores its ended context. The attempt is reported as
// stuck, so that others can use its capacity. The result of a revoked attempt is not reported, so
// abandon logs it. If the handler has returned meanwhile, abandon does nothing.
func (d *Dispatcher) abandon(a *Attempt) {
	d.mu.Lock()
	a.mu.Lock()
	stillRunning := a.state == running
	revoked := a.revoked
	if stillRunning {
		a.state = stuck
		d.countStopped(a)
		d.stuck[a] = struct{}{}
	}
	a.mu.Unlock()
	d.mu.Unlock()
	if !stillRunning {
		return
	}
	if revoked {
		d.log.Warn("chronos: handler did not return after its attempt was revoked; freeing its slot",
			append(a.logAttrs(), "advice", "pass the handler's context to everything that the handler calls")...)
	}
	d.callAfterAndReport(a, stuckResult(a, d.cfg.Grace))
}

// callAfterAndReport ends an attempt: it calls the functions that Config.Around returned, and then
// reports the result. If those functions do not return within Grace, it reports the result without
// waiting for them.
func (d *Dispatcher) callAfterAndReport(a *Attempt, res *Result) {
	if len(d.cfg.Around) == 0 {
		d.reportUnlessRevoked(a, res)
		return
	}
	var once sync.Once
	report := func() { once.Do(func() { d.reportUnlessRevoked(a, res) }) }
	defer report() // even if a function of Config.Around calls runtime.Goexit
	graceTimer := time.AfterFunc(d.cfg.Grace, func() {
		d.log.Error("chronos: Around did not return after an attempt; reporting the attempt without it",
			append(a.logAttrs(), "advice", "correct the function in Options.Around")...)
		report()
	})
	defer graceTimer.Stop()
	d.callAfterAttempt(a, res)
}

// reportUnlessRevoked reports a result. The result of a revoked attempt is dropped, because another
// node has the attempt now.
func (d *Dispatcher) reportUnlessRevoked(a *Attempt, res *Result) {
	if a.revoked {
		d.removeEnded(a, res)
		return
	}
	d.callReport(a, res)
}

// callReport passes a result to Config.Report and then forgets the attempt, even if Report panics.
func (d *Dispatcher) callReport(a *Attempt, res *Result) {
	defer d.removeEnded(a, res)
	defer func() {
		if p := recover(); p != nil {
			d.log.Error("chronos: Report panicked; the result of an attempt may be lost", append(a.logAttrs(), "panic", fmt.Sprint(p),
				"advice", "report this as a bug in Chronos")...)
		}
	}()
	d.cfg.Report(*res)
}

// reportUnstarted reports an attempt that was still waiting, and does not start.
func (d *Dispatcher) reportUnstarted(a *Attempt, o Outcome, reason error) {
	d.callReport(a, notStartedResult(a, o, reason))
}

// removeEnded removes an attempt that has ended, and remembers its ID and token so that it does not
// run twice. It does not remember one that was requeued before it started, because that one may
// be assigned again.
func (d *Dispatcher) removeEnded(a *Attempt, res *Result) {
	d.mu.Lock()
	defer d.mu.Unlock()
	requeuedUnstarted := res.Outcome == HandedBack && res.NotStarted
	if !requeuedUnstarted || a.revoked {
		d.ended.add(a.key())
	}
	d.dropLocked(a)
}

// logAttrs returns the log fields that identify an attempt.
func (a *Attempt) logAttrs() []any {
	return []any{"job", a.Job, "execution", a.ID, "attempt", a.Number, "token", a.Token}
}
