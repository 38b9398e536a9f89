package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// maxSleep keeps the end of a sleep from overflowing.
const maxSleep = 100 * 365 * 24 * time.Hour

// Sleep does the work of chronos.Sleep. After its error, the attempt runs no further step.
func (r *Runner) Sleep(ctx context.Context, name string, d time.Duration) error {
	if err := r.sleep(ctx, name, d); err != nil {
		return r.stopWith(err)
	}
	return nil
}

// sleep returns nil if a sleep is over, and else why the attempt ends.
func (r *Runner) sleep(ctx context.Context, name string, d time.Duration) error {
	step, err := r.begin(ctx, name)
	if err != nil {
		return err
	}
	now := r.now()
	isNew := step == nil
	switch {
	case isNew && d > maxSleep:
		return r.mistake(name, "sleeps for %v; at most %v are allowed", d, maxSleep)
	case isNew:
		step = &store.Step{Name: name, At: now, Until: now + int64(max(d, 0)), Over: d <= 0}
	case step.Until == 0, step.Awaited != store.Awaited_AWAITED_NONE:
		return r.ofOtherKind(step)
	}
	if err := r.saveSleep(step, isNew); err != nil {
		return err
	}
	// If the scheduler has woken the execution, this node's clock has no say: it may be behind, or have been set back.
	if r.passSleep(step, now) {
		return nil
	}
	return suspensionIn(step)
}

// saveSleep saves a sleep if it is new, and the errors before it.
func (r *Runner) saveSleep(sleep *store.Step, isNew bool) error {
	switch {
	case isNew:
		return r.saveSteps(func() error { return r.addSleep(sleep) })
	case r.hasOpenErrors():
		return r.saveSteps(func() error { return r.makeErrorsFinal(sleep.Name) })
	}
	return nil
}

// passSleep reports whether a sleep is over, because its time has come or the scheduler has woken the execution
// from it. The next save stores the answer, so that later attempts do not depend on their clocks.
func (r *Runner) passSleep(sleep *store.Step, now int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !sleep.Over && (sleep.Until <= now || sleep.Until == r.Attempt.WokenFrom) {
		sleep.Over = true
		r.noteChange(sleep)
	}
	return sleep.Over
}

// suspension is the error with which a handler leaves, to be called again later. Result turns it into a
// RetryAfter only when the handler has returned, because a RetryAfter would hide the failures that it is joined
// with.
type suspension struct {
	text  string
	sleep *store.Step
}

func suspensionIn(sleep *store.Step) *suspension {
	until := ""
	if sleep.Until != store.Forever {
		until = " until " + time.Unix(0, sleep.Until).UTC().Format(time.RFC3339)
	}
	return &suspension{sleep: sleep, text: fmt.Sprintf("%v in %q%s; the handler must return this error, and wrap it only with %%w", errs.ErrSleeping, sleep.Name, until)}
}

func (e *suspension) Error() string { return e.text }
func (e *suspension) Unwrap() error { return errs.ErrSleeping }

// Result returns the result of an attempt whose handler has returned err.
func (r *Runner) Result(err error) error {
	stop := r.stopWith(nil)
	if stop == nil { // saves the allocation for errors.As
		return err
	}
	var later *suspension
	switch {
	case !errors.As(stop, &later):
		return cmp.Or(err, stop)
	case err != nil && !onlyWraps(err, later):
		return err
	}
	// The text is recorded only if a timeout or a cancellation overrules the sleep.
	return errs.Also(fmt.Errorf("chronos: the attempt was over before sleep %q could begin", later.sleep.Name), r.Node.SleepUntil(r.Attempt.Context, later.sleep))
}

// onlyWraps reports whether an error has no other cause than a suspension.
func onlyWraps(err error, cause *suspension) bool {
	switch err := err.(type) { //nolint:errorlint // it walks over the tree itself
	case *suspension:
		return err == cause
	case interface{ Unwrap() error }:
		return onlyWraps(err.Unwrap(), cause)
	case interface{ Unwrap() []error }:
		all := err.Unwrap()
		return len(all) > 0 && !slices.ContainsFunc(all, func(one error) bool { return !onlyWraps(one, cause) })
	}
	return false
}
