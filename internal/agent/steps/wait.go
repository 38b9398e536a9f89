package steps

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// A wait is a sleep whose end the log decides. Its step has only its name and its timeout, so the caller looks up the rest.

// ErrMemberTooOld is what a Look returns while a member of the cluster does not know waits. The execution then sleeps
// for upgradePause, because a rolling upgrade must not use up its attempts.
var ErrMemberTooOld = errors.New("a member of the cluster is too old for waits")

const upgradePause = 10 * time.Second

// A Look reports whether a wait is over. isNew is false if an earlier attempt has begun the wait, and isLate is true if its
// timeout has passed.
type Look func(isNew, isLate bool) (isOver bool, err error)

// Signal is what has become of the wait for a signal. Neither flag is set while it is open.
type Signal struct {
	Accepted, TimedOut bool
	Value              []byte
}

// Await does the work of chronos.Await. If isLate is true, find must return a signal that is accepted or has timed out.
func Await[T any](ctx context.Context, r *Runner, name string, timeout time.Duration, find func(isLate bool) (Signal, error)) (T, error) {
	var none T
	if err := typedjson.CheckType(reflect.TypeFor[T]()); err != nil {
		return none, r.stopWith(r.mistake(name, "%v", err))
	}
	var signal Signal
	err := r.wait(ctx, name, store.Awaited_AWAITED_SIGNAL, timeout, func(_, isLate bool) (_ bool, err error) {
		signal, err = find(isLate)
		return signal.Accepted || signal.TimedOut, err
	})
	switch {
	case err != nil:
		return none, r.stopWith(err)
	case signal.TimedOut:
		return none, dispatch.Permanent(fmt.Errorf("%w: %q has not come in time", errs.ErrNoSignal, name))
	}
	value, err := typedjson.Decode[T](signal.Value)
	if err != nil {
		return none, r.ofOtherRelease(r.Node.Invalid(stepField(name), "has got a signal that %v; let the type read it, and redrive the execution", err))
	}
	r.noteResult(name)
	return value, nil
}

// AwaitChildren does the part of chronos.TypedJob.AwaitAll that concerns the steps. An error of look that matches
// ErrInvalid is a mistake, which each attempt would repeat.
func (r *Runner) AwaitChildren(ctx context.Context, name string, look Look) error {
	err := r.wait(ctx, name, store.Awaited_AWAITED_CHILDREN, 0, func(isNew, isLate bool) (bool, error) {
		isOver, err := look(isNew, isLate)
		if errors.Is(err, errs.ErrInvalid) {
			err = dispatch.Permanent(err)
		}
		return isOver, err
	})
	if err != nil {
		return r.stopWith(err)
	}
	r.noteResult(name)
	return nil
}

// wait returns nil if a wait is over, and else why the attempt ends.
func (r *Runner) wait(ctx context.Context, name string, awaited store.Awaited, timeout time.Duration, look Look) error {
	step, err := r.begin(ctx, name)
	if err != nil {
		return err
	}
	now := r.now()
	isNew := step == nil
	switch {
	case isNew && timeout > maxSleep:
		return r.mistake(name, "waits for %v; at most %v are allowed, and a timeout of zero means none", timeout, maxSleep)
	case isNew && timeout == 0:
		step = &store.Step{Name: name, At: now, Until: store.Forever, Awaited: awaited}
	case isNew:
		step = &store.Step{Name: name, At: now, Until: now + int64(max(timeout, 0)), Awaited: awaited}
	case step.Awaited != awaited:
		return r.ofOtherKind(step)
	}
	isOver, err := look(isNew, step.Until <= now)
	if errors.Is(err, ErrMemberTooOld) {
		step = &store.Step{Name: name, Until: now + int64(upgradePause)}
		isNew = false
	} else if err != nil {
		return fmt.Errorf("step %q: %w", name, err)
	}
	if err := r.saveSleep(step, isNew); err != nil || isOver {
		return err
	}
	return suspensionIn(step)
}
