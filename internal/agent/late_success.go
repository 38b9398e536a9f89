package agent

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos/dispatch"
)

// A handler that returns nil has succeeded, even if its context has ended. If it has only given up, nothing repeats its work.
// The same holds for the function of a step.

// NoteSuccess notes that the handler of an attempt has just returned nil. ctx is the handler's context.
func NoteSuccess(ctx context.Context, at *dispatch.Attempt) {
	if state, ok := at.Tag.(*attemptState); ok {
		state.endedBy = endOf(ctx)
	}
}

// A contextEnd says what has ended the context of a handler whose work is still wanted. After Cancel, nobody wants it.
type contextEnd uint8

const (
	endedByStop contextEnd = iota + 1
	endedByTimeout
)

// endOf returns 0 unless a stop or a timeout has ended the context of an attempt.
func endOf(ctx context.Context) contextEnd {
	switch err := ctx.Err(); {
	case err == nil:
	case errors.Is(err, context.DeadlineExceeded):
		return endedByTimeout
	case errors.Is(context.Cause(ctx), dispatch.ErrDraining):
		return endedByStop
	}
	return 0
}

func (e contextEnd) reason() string {
	if e == endedByTimeout {
		return "timeout"
	}
	return "stop"
}

// warnIfLateSuccess warns of a success that has come after a stop or a timeout. It goes by the reported result, because
// the nil of a revoked or stuck handler does not count.
func (r *results) warnIfLateSuccess(res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok || res.Outcome != dispatch.Succeeded || state.endedBy == 0 {
		return
	}
	r.a.cfg.WarnOnce(res.Job, "chronos: handler returned nil after its context ended; the execution counts as succeeded",
		"execution", res.ID, "reason", state.endedBy.reason(),
		"advice", "if the handler has left work undone, trigger that work again, with a new Key if it had one, and return ctx.Err() when the context ends; "+
			"if it has finished, give it more time with Job.Timeout or Options.DrainTimeout")
}

// WarnOfLateStep warns of a stored step whose function has returned nil after a stop or a timeout. ctx is the handler's
// context, which had ended by then.
func (a *Agent) WarnOfLateStep(ctx context.Context, at *dispatch.Attempt, step string) {
	endedBy := endOf(ctx)
	if endedBy == 0 {
		return
	}
	a.cfg.WarnOnce(at.Job, "chronos: step returned nil after its context ended; the step counts as done",
		"execution", at.ID, "step", step, "reason", endedBy.reason(),
		"advice", "if the step has left work undone, do that work by hand, and return ctx.Err() when the context ends; "+
			"if it has finished, give the handler more time with Job.Timeout or Options.DrainTimeout")
}
