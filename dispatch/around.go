package dispatch

import (
	"context"
	"fmt"
	"net/http"
)

// callBeforeAttempt calls the functions of Config.Around, which may wrap an attempt, for example in
// a trace span. It returns the context for the handler or the webhook, and keeps the functions that
// have to be called after the attempt (callAfterAttempt).
func (d *Dispatcher) callBeforeAttempt(a *Attempt) context.Context {
	ctx := a.ctx
	if len(d.cfg.Around) == 0 {
		return ctx
	}
	if a.Webhook != nil {
		a.header = http.Header{}
	}
	var ended []func(Result)
	for _, fn := range d.cfg.Around {
		d.guarded(a, func() {
			inner, done := fn(ctx, a, a.header)
			if inner != nil {
				ctx = inner
			}
			if done != nil {
				ended = append(ended, done)
			}
		})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = ended
	return ctx
}

// callAfterAttempt calls the functions that Config.Around returned for an attempt, with the
// attempt's result. The last one comes first, as with deferred calls.
func (d *Dispatcher) callAfterAttempt(a *Attempt, result *Result) {
	a.mu.Lock()
	ended := a.ended
	a.ended = nil
	res := *result
	res.Revoked = a.revoked
	a.mu.Unlock()
	for i := len(ended) - 1; i >= 0; i-- {
		d.guarded(a, func() { ended[i](res) })
	}
}

// guarded calls fn and logs its panic, so that a function of Config.Around cannot fail an
// attempt.
func (d *Dispatcher) guarded(a *Attempt, fn func()) {
	defer func() {
		if p := recover(); p != nil {
			d.log.Error("chronos: Around panicked; the attempt continues", append(a.logAttrs(), "panic", fmt.Sprint(p))...)
		}
	}()
	fn()
}
