package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/chronos-go/chronos/internal/agent/storederr"
	"github.com/chronos-go/chronos/store"
)

// A plain error, one that is not Permanent, asks for a retry of its step. But a handler that sleeps has gone on without that
// step, perhaps with a fallback, and must take the same path when it wakes. So a sleep stores the plain errors before it, and
// they are final: they answer the same calls in later attempts. A call after that sleep runs the step. A handler that returns
// such an error asks for the retry after all, which reopens the step.

// plainError is the plain error of a step, as the handler gets it. It notes what errors.Is and errors.As have matched, in case
// a sleep stores it.
type plainError struct{ *stepError }

// Unwrap passes over the wrapper that has added the name of the step.
func (e plainError) Unwrap() error { return errors.Unwrap(e.original) }

func (e plainError) Is(target error) bool {
	if other, ok := target.(plainError); ok {
		return other.step.Name == e.step.Name
	}
	return e.stepError.Is(target)
}

// failingStep is a step whose newest call in this attempt has failed.
type failingStep struct {
	calls   int32      // that have failed in this attempt
	newest  *stepError // nil if no sleep may store it, or the step has succeeded since
	isPlain bool
}

// isOpen reports whether a later attempt would run one of the failed calls again. The caller holds the Runner's lock.
func (f *failingStep) isOpen() bool { return f.newest != nil && f.newest.step.Error.Calls < f.calls }

// isFinal reports whether the newest error is a plain one that a sleep has stored. The caller holds the Runner's lock.
func (f *failingStep) isFinal() bool { return f.newest != nil && f.newest.step.Error.Sleep != "" }

// mayBecomeFinal reports whether a sleep stores an error that is not a step's result. It does not if the step asks to be
// called later, or was cut short.
func (r *Runner) mayBecomeFinal(ctx context.Context, err error) bool {
	var later interface{ AsksForRetry() }
	return ctx.Err() == nil && r.Attempt.Context.Err() == nil && !errors.As(err, &later) && !r.Node.MayDecline(r.Attempt.Context, err)
}

// notePlainError notes the plain error of a step for the next sleep, and returns it for the handler.
func (r *Runner) notePlainError(name string, cause error) error {
	step := store.FailedStep(name, r.now(), storederr.Record(cause))
	err := &stepError{text: cause.Error(), original: cause, runner: r, step: step}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countFailure(name, err, true)
	return plainError{err}
}

// repeatFinalError returns the error for one call of a step whose plain error an earlier attempt has stored.
func (r *Runner) repeatFinalError(step *store.Step) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := &stepError{text: step.Error.Text, runner: r, step: step}
	r.byName[step.Name].failures++
	r.countFailure(step.Name, err, true)
	return plainError{err}
}

// noteOtherFailure notes a failed call that no sleep stores.
func (r *Runner) noteOtherFailure(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countFailure(name, nil, false)
}

// countFailure notes the newest failed call of a step. The caller holds r.mu.
func (r *Runner) countFailure(name string, err *stepError, isPlain bool) {
	f := r.failingNamed[name]
	if f == nil {
		if r.failingNamed == nil {
			r.failingNamed = map[string]*failingStep{}
		}
		f = &failingStep{}
		r.failingNamed[name] = f
		r.failing = append(r.failing, f)
	}
	if err != nil {
		err.call = r.byName[name].index
	}
	*f = failingStep{calls: f.calls + 1, newest: err, isPlain: isPlain}
}

// noteResult notes that a step has given the handler a result.
func (r *Runner) noteResult(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastResult = max(r.lastResult, r.byName[name].index)
	if f := r.failingNamed[name]; f != nil {
		f.newest = nil
	}
}

// hasOpenErrors reports whether a sleep has errors to store.
func (r *Runner) hasOpenErrors() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.failing, (*failingStep).isOpen)
}

// addSleep adds a new sleep, with the errors before it. The caller holds r.mu.
func (r *Runner) addSleep(sleep *store.Step) error {
	if skipped := r.skippedLastSleep(); skipped != nil {
		// None of the handler's calls comes after a stored sleep, so it could wait forever for a step whose error is final.
		// A later result may be a fallback that lets it go on, unless it numbers one sleep anew in each attempt.
		polls := withoutDigits(skipped.Name) == withoutDigits(sleep.Name)
		for _, f := range r.failing {
			if f.isPlain && f.newest != nil && (polls || f.newest.call >= r.lastResult) {
				r.reopen(f)
			}
		}
	}
	if err := r.makeErrorsFinal(sleep.Name); err != nil {
		return err
	}
	return r.add(sleep)
}

// skippedLastSleep returns the newest stored sleep, unless this attempt has called it. The caller holds r.mu.
func (r *Runner) skippedLastSleep() *store.Step {
	for _, step := range slices.Backward(r.saved.List) {
		switch {
		case step.Until == 0:
		case r.hasCalled(step.Name):
			return nil
		default:
			return step
		}
	}
	return nil
}

func withoutDigits(name string) string {
	return strings.Join(strings.FieldsFunc(name, unicode.IsDigit), "")
}

// makeErrorsFinal stores the errors that the handler has got before a sleep. The caller holds r.mu.
func (r *Runner) makeErrorsFinal(sleep string) error {
	for _, f := range r.failing {
		if !f.isOpen() {
			continue
		}
		step := f.newest.step
		step.Error.Calls = f.calls
		if f.isPlain {
			step.Error.Sleep = sleep
			step.Error.Handled = true
			step.Error.Attempt = r.Attempt.Number
		}
		call := r.byName[step.Name]
		if call == nil {
			call = &stepCall{}
			r.byName[step.Name] = call
		}
		call.failures = f.calls
		if call.saved == step {
			r.noteChange(step)
		} else if err := r.add(step); err != nil {
			return err
		}
	}
	return nil
}

// reopenReturned lets the next attempt repeat the steps whose final errors the handler has returned, and those for which it
// has no fallback. If saving fails, that attempt ends in the same way, and saves it.
func (r *Runner) reopenReturned(err error) {
	r.mu.Lock()
	var final []failingStep
	lacksFallback := map[*stepError]bool{} // the handler has passed the sleep, and got no result since the error
	for _, f := range r.failing {
		if f.isFinal() {
			final = append(final, *f)
			lacksFallback[f.newest] = f.newest.call >= r.lastResult && r.hasCalled(f.newest.step.Error.Sleep)
		}
	}
	stop := r.stop
	r.mu.Unlock()
	if len(final) == 0 {
		return
	}
	if later, ok := errors.AsType[*suspension](stop); ok && onlyWraps(err, later) {
		return
	}
	isReturned := func(e *stepError) bool { return errors.Is(err, plainError{e}) }
	if !errors.As(err, new(plainError)) && !errors.As(err, new(*stepError)) { // it may be wrapped with %v
		text := fmt.Sprint(err)
		isReturned = func(e *stepError) bool { return strings.Contains(text, e.text) }
	}
	final = slices.DeleteFunc(final, func(f failingStep) bool { return !lacksFallback[f.newest] && !isReturned(f.newest) })
	if len(final) == 0 {
		return
	}
	_ = r.saveSteps(func() error {
		for _, f := range final {
			r.reopen(&f)
		}
		return nil
	})
}

// reopen lets later attempts run a step again whose newest error is plain. They drop an unhandled error that belongs to no
// attempt (store.StepsToContinue). The caller holds r.mu.
func (r *Runner) reopen(f *failingStep) {
	if step := f.newest.step; f.isFinal() {
		step.Error.Handled = false
		step.Error.Attempt = 0
		r.noteChange(step)
	}
	f.newest = nil
}

// countFinalErrors counts the plain errors in the list. They do not count toward maxSteps, so that a poll needs only one name
// for each round: that of its sleep. The caller holds r.mu.
func (r *Runner) countFinalErrors() (n int) {
	for _, step := range r.saved.List {
		if step.GetError().GetSleep() != "" {
			n++
		}
	}
	return n
}
