package agent

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos/dispatch"
)

// A handler that returns nil has succeeded, even if its context has ended. If it has only given up, nothing repeats its work.

// NoteSuccess notes that the handler of an attempt has just returned nil. ctx is the handler's context.
func NoteSuccess(ctx context.Context, at *dispatch.Attempt) {
	err := ctx.Err()
	state, ok := at.Tag.(*attemptState)
	switch {
	case err == nil || !ok:
	case errors.Is(err, context.DeadlineExceeded):
		state.endedBy = endedByTimeout
	case errors.Is(context.Cause(ctx), dispatch.ErrDraining):
		state.endedBy = endedByStop
	}
}

// A contextEnd says what has ended the context of a handler whose work is still wanted. After Cancel, nobody wants it.
type contextEnd uint8

const (
	endedByStop contextEnd = iota + 1
	endedByTimeout
)

// warnIfLateSuccess warns of a success that has come after a stop or a timeout. It goes by the reported result, because
// the nil of a revoked or stuck handler does not count.
func (r *results) warnIfLateSuccess(res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok || res.Outcome != dispatch.Succeeded || state.endedBy == 0 {
		return
	}
	reason := "stop"
	if state.endedBy == endedByTimeout {
		reason = "timeout"
	}
	r.a.cfg.WarnOnce(res.Job, "chronos: handler returned nil after its context ended; the execution counts as succeeded",
		"execution", res.ID, "reason", reason,
		"advice", "if the handler has left work undone, trigger that work again, and return ctx.Err() when the context ends; "+
			"if it has finished, give it more time with Job.Timeout or Options.DrainTimeout")
}
