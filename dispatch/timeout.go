package dispatch

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// enforceTimeout makes the context of a running attempt end at its deadline, and abandons the attempt
// Grace later. Call release when the attempt has ended.
func (d *Dispatcher) enforceTimeout(a *Attempt) (release func()) {
	switch {
	case a.webhookTimer == nil:
		return d.addDeadline(a)
	case a.LoadPayload != nil: // it gets the context, so the timer covered only the wait for a worker
		a.webhookTimer.Stop()
		return d.addDeadline(a)
	case !time.Now().Before(a.deadline()): // the timer is about to fire, and no request must leave first
		d.timeOutWebhook(a)
	}
	return func() { a.webhookTimer.Stop() }
}

// addDeadline enforces the timeout with a context that reports it through Deadline and Err.
func (d *Dispatcher) addDeadline(a *Attempt) (release func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state == stuck { // it was stopped and abandoned before its call began
		return func() {}
	}
	ctx, release := context.WithDeadline(a.ctx, a.deadline())
	a.ctx = ctx
	d.abandonAfterLocked(a, max(time.Until(a.deadline()), 0)+d.cfg.Grace)
	return release
}

// errWebhookTimeout is the cause with which startWebhookTimer ends an attempt. It reads like
// context.DeadlineExceeded, but is another value, because a caller of Cancel or Revoke may give that as its own cause.
var errWebhookTimeout = fmt.Errorf("%w", context.DeadlineExceeded)

// startWebhookTimer stops a running webhook at its deadline, also while it waits for a worker. It costs
// much less than addDeadline, but the context reports no deadline. That is enough for an *http.Transport,
// and not for code of the program.
func (d *Dispatcher) startWebhookTimer(a *Attempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.webhookTimer = time.AfterFunc(time.Until(a.deadline()), func() { d.timeOutWebhook(a) })
}

// timeOutWebhook stops a webhook that has reached its deadline, unless it has ended.
func (d *Dispatcher) timeOutWebhook(a *Attempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state == running {
		d.stopLocked(a, errWebhookTimeout)
	}
}

// nameTimeout replaces "context canceled" by the timeout, if startWebhookTimer has ended the context.
// Over HTTP/2, net/http returns the error of a context instead of its cause.
func nameTimeout(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), errWebhookTimeout) {
		return errWebhookTimeout
	}
	return err
}

// deadlineHit reports whether the attempt's timeout ended it. A network connection has its own
// timer for the same deadline, and may time out just before the context does. That counts if
// the deadline has passed.
func deadlineHit(ctx context.Context, isTimeoutError bool) bool {
	if err := ctx.Err(); err != nil {
		return errors.Is(err, context.DeadlineExceeded) || errors.Is(context.Cause(ctx), errWebhookTimeout)
	}
	deadline, ok := ctx.Deadline()
	return ok && isTimeoutError && !time.Now().Before(deadline)
}
