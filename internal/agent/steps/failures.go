package steps

import (
	"context"
	"errors"
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent/storederr"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// The Permanent error of a step is saved before the handler sees it, so that later attempts take the same path.
// It is handled once the handler begins another step or a sleep, and unhandled again if it ends the attempt (EndWith).
// A redrive forgets the unhandled errors, and keeps the others unless it has RedriveOptions.FailedSteps.

// stepError is the Permanent error of a step, as the handler gets it. plainError uses it for other errors.
type stepError struct {
	text     string
	original error   // nil if the step has failed in an earlier attempt
	runner   *Runner // its lock guards step
	step     *store.Step

	call       int  // its index in Runner.inVain
	wasHandled bool // already when the handler got it
}

func (e *stepError) Error() string { return e.text }
func (e *stepError) Unwrap() error { return e.original }

// Is answers from the stored error in later attempts. In the first one, it notes each match for the next save,
// because nothing else reveals which sentinels an Is method accepts.
func (e *stepError) Is(target error) bool {
	if other, ok := target.(*stepError); ok {
		return other.step.Name == e.step.Name
	}
	matches := errors.Is(e.original, target)
	e.runner.mu.Lock()
	defer e.runner.mu.Unlock()
	if e.original == nil {
		return storederr.Is(e.step.Error, target)
	}
	if matches {
		storederr.AddMatch(e.step.Error, target)
		e.runner.noteChange(e.step)
	}
	return matches
}

// As answers from the stored error in later attempts. In the first one, it notes all fields of a match for the next
// save, because the handler may choose its path by them.
func (e *stepError) As(target any) bool {
	matches := errors.As(e.original, target)
	e.runner.mu.Lock()
	defer e.runner.mu.Unlock()
	if e.original == nil {
		return storederr.As(e.step.Error, target)
	}
	if matches {
		storederr.AddValue(e.step.Error, target)
		e.runner.noteChange(e.step)
	}
	return matches
}

// isStepResult reports whether the error of a step is stored. It is not if the end of the attempt has caused it, or
// the cancellation of the step's ctx, or if a node with another release may avoid it.
func (r *Runner) isStepResult(ctx context.Context, err error) bool {
	var permanent interface{ ForbidsRetry() }
	if !errors.As(err, &permanent) {
		return false
	}
	attemptCtx := r.Attempt.Context
	interrupted := attemptCtx.Err() != nil && (errors.Is(err, attemptCtx.Err()) || errors.Is(err, context.Cause(attemptCtx)))
	canceled := ctx.Err() != nil && errors.Is(err, context.Canceled)
	return !interrupted && !canceled && !r.Node.MayDecline(attemptCtx, err)
}

// failStep saves the Permanent error of a step, and returns it for the handler. If it cannot be saved, the attempt
// runs no further step, because a later attempt might take another path.
func (r *Runner) failStep(name string, cause error) error {
	rec := storederr.Record(cause)
	rec.Attempt = r.Attempt.Number
	rec.Calls, rec.Handled = r.failuresOf(name)
	rec.Calls++
	step := store.FailedStep(name, r.now(), rec)
	if err := r.saveStep(step); err != nil {
		return errors.Join(cause, r.stopWith(err))
	}
	return r.errorOf(step, cause)
}

// failuresOf returns how many calls of a step have a stored error, and whether that is handled.
func (r *Runner) failuresOf(name string) (calls int32, handled bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec := r.byName[name].saved.GetError()
	return rec.GetCalls(), rec.GetHandled()
}

// errorOf returns the error for one call of a failed step, and notes that the handler has got it. original is nil
// if the step has failed in an earlier attempt.
func (r *Runner) errorOf(step *store.Step, original error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := &stepError{text: step.Error.Text, original: original, runner: r, step: step}
	if original != nil {
		err.text = original.Error()
	}
	call := r.byName[step.Name]
	call.failures++
	err.call = call.index
	err.wasHandled = step.Error.Handled
	r.inVain[call.index] = !storederr.Is(step.Error, errs.ErrInvalid) // a step whose result cannot be stored has done its work
	r.failed = append(r.failed, err)
	r.countFailure(step.Name, err, false)
	return dispatch.Permanent(err)
}

// noteIfKept lets a failure of the attempt name a step whose error is from before the redrive.
func (r *Runner) noteIfKept(step *store.Step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Attempt.Redrive.CameAfter(step) && !slices.Contains(r.kept, step.Name) {
		r.kept = append(r.kept, step.Name)
		r.Node.NoteKept(r.Attempt.Context, r.kept)
	}
}

// goOnWith saves that the handler begins a step or sleep in spite of the errors of other steps.
func (r *Runner) goOnWith(name string) error {
	return r.setHandled(true, func(e *stepError) bool { return e.step.Name != name })
}

// EndWith saves which errors of steps have ended the attempt: those that the handler has returned, or, if it has returned
// another error, those that it has not made up for. If saving fails, the first redrive ends in the same way, and saves it.
func (r *Runner) EndWith(err error) {
	if err == nil {
		return
	}
	r.reopenReturned(err)
	isCause := r.hadNoFallback
	if errors.As(err, new(*stepError)) {
		isCause = func(e *stepError) bool { return errors.Is(err, e) }
	}
	_ = r.setHandled(false, isCause)
}

// hadNoFallback reports whether a step and all that were begun after it have failed for good. Any other step may have done
// the work in its place, also in an earlier attempt that got further.
func (r *Runner) hadNoFallback(e *stepError) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !e.wasHandled && !slices.Contains(r.inVain[e.call:], false)
}

// setHandled marks some of the errors that the handler has got, and saves the steps if that changes them.
func (r *Runner) setHandled(handled bool, applies func(*stepError) bool) error {
	r.mu.Lock()
	var changing []*stepError
	for _, e := range r.failed {
		if e.step.Error.Handled != handled {
			changing = append(changing, e)
		}
	}
	r.mu.Unlock()
	// applies may take the lock.
	changing = slices.DeleteFunc(changing, func(e *stepError) bool { return !applies(e) })
	if len(changing) == 0 {
		return nil
	}
	return r.saveSteps(func() error {
		for _, e := range changing {
			e.step.Error.Handled = handled
			e.step.Error.Attempt = r.Attempt.Number
			r.noteChange(e.step)
		}
		return nil
	})
}
