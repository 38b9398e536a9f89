package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/errs"
)

// play calls a handler until it returns nil, at most ten times, and lets each sleep end. It returns the steps that have run.
func (x *execution) play(handler func() error) (ran []string) {
	x.t.Helper()
	for range 10 {
		err := x.end(handler())
		ran = append(ran, x.ran...)
		if err == nil {
			return ran
		}
		if isPermanent(err) {
			x.t.Fatalf("attempt %d forbids a retry: %v", x.Attempt.Number, err)
		}
		x.clock = x.clock.Add(time.Hour)
		x.nextAttempt()
	}
	x.t.Fatalf("it does not end, and has run %q", ran)
	return nil
}

// failUntil calls a step that fails in the attempts before one.
func (x *execution) failUntil(name string, attempt int32) error {
	if x.Attempt.Number < attempt {
		return errorOf(x.step(name, errDeclined))
	}
	return errorOf(x.step(name, nil))
}

func (x *execution) nap(name ...any) error { return x.Sleep(x.ctx, fmt.Sprint(name...), time.Hour) }

// pay tries the card, and then the wallet.
func (x *execution) pay() {
	if err := x.failUntil("card", 2); errors.Is(err, errDeclined) {
		x.succeed("wallet")
	} else if err != nil {
		x.t.Errorf("got %v", err)
	}
}

// then calls functions until one fails.
func then(err error, next ...func() error) error {
	for i := 0; err == nil && i < len(next); i++ {
		err = next[i]()
	}
	return err
}

func TestSleepMakesErrorsFinal(t *testing.T) {
	for name, c := range map[string]struct {
		handler func(x *execution) error
		want    []string
	}{
		"a fallback": {func(x *execution) error {
			x.pay()
			return x.nap("packing")
		}, []string{"card", "wallet"}},
		"a retry after the sleep": {func(x *execution) error {
			x.pay()
			return then(x.nap("packing"), func() error { return x.failUntil("ship", 3) })
		}, []string{"card", "wallet", "ship", "ship"}},
		"a sleep of no length": {func(x *execution) error {
			x.pay()
			return then(x.Sleep(x.ctx, "packing", 0), func() error { return x.failUntil("ship", 2) })
		}, []string{"card", "wallet", "ship", "ship"}},
		"a retry without a sleep": {func(x *execution) error {
			x.pay()
			return x.failUntil("ship", 2)
		}, []string{"card", "wallet", "ship", "card", "ship"}},
		"two tries, the second permanent": {func(x *execution) error {
			if x.failUntil("card", 2) != nil && x.decline("card") != nil {
				x.succeed("wallet")
			}
			return x.nap("packing")
		}, []string{"card", "card", "wallet"}},
		"a second try that succeeds": {func(x *execution) error {
			if x.failUntil("card", 2) != nil {
				x.succeed("card")
			}
			return x.nap("packing")
		}, []string{"card", "card"}},
		"a loop tries once for each sleep": {func(x *execution) error {
			for i := 0; x.failUntil("card", 4) != nil; i++ {
				if err := x.nap("wait", i); err != nil {
					return err
				}
			}
			return nil
		}, []string{"card", "card", "card", "card"}},
		"fewer calls before the sleep than at first": {func(x *execution) error {
			if x.failUntil("card", 2) != nil && x.Attempt.Number == 1 {
				_ = x.failUntil("card", 2)
			}
			return then(x.nap("wait"), func() error { return x.failUntil("card", 2) })
		}, []string{"card", "card", "card"}},
		"a payout returns its errors after the sleep": {func(x *execution) error {
			ann := x.failUntil("ann", 2)
			return then(x.nap("rate"), func() error { return errors.Join(ann, x.failUntil("bob", 0)) })
		}, []string{"ann", "bob", "ann"}},
		"only the text is returned": {func(x *execution) error {
			if err := x.failUntil("card", 2); err != nil {
				return then(x.nap("cool"), func() error { return errors.New(err.Error()) })
			}
			return nil
		}, []string{"card", "card"}},
		"the error is joined with the sleep": {func(x *execution) error {
			return errors.Join(x.failUntil("card", 2), x.nap("packing"))
		}, []string{"card", "card"}},
		"the sleep quotes the error": {func(x *execution) error {
			failure := x.failUntil("card", 2)
			if err := x.nap("packing"); err != nil {
				return fmt.Errorf("after %s: %w", failure.Error(), err)
			}
			return nil
		}, []string{"card"}},
		"a poll names its sleep after the attempt": {func(x *execution) error {
			if x.failUntil("check", 5) != nil {
				return x.nap("poll", x.Attempt.Number)
			}
			return nil
		}, []string{"check", "check", "check", "check"}},
		"such a poll after another step, which may be no fallback": {func(x *execution) error {
			x.pay()
			if x.Attempt.Number < 4 {
				return x.nap("poll", x.Attempt.Number)
			}
			return nil
		}, []string{"card", "wallet", "card"}},
		"RetryAfter": {func(x *execution) error {
			_, _ = x.step("card", dispatch.RetryAfter(time.Minute, errDeclined))
			return x.nap("packing")
		}, []string{"card", "card"}},
		"an ended context": {func(x *execution) error {
			ctx, cancel := context.WithCancel(x.ctx)
			defer cancel()
			_, _ = Step(ctx, x.Runner, "card", func(context.Context) (int, error) {
				x.ran = append(x.ran, "card")
				cancel()
				return 0, errBoom
			})
			return x.nap("packing")
		}, []string{"card", "card"}},
	} {
		t.Run(name, func(t *testing.T) {
			x := newExecution(t)
			if ran := x.play(func() error { return c.handler(x) }); !slices.Equal(ran, c.want) {
				t.Errorf("it has run %q, want %q", ran, c.want)
			}
		})
	}
}

func TestRedriveKeepsAFinalError(t *testing.T) {
	x := newExecution(t)
	x.pay()
	wantError(t, x.end(x.nap("packing")), errAsleep)
	x.redriveWith(false)
	x.pay()
	x.wantRan()
	x.redriveWith(true)
	x.pay()
	x.wantRan("card")
}

func TestFinalErrorsLeaveRoomForSteps(t *testing.T) {
	x := newExecution(t)
	for i := range maxSteps - 1 {
		wantError(t, x.failUntil(fmt.Sprint("check", i), 2), errDeclined)
		wantError(t, x.Sleep(x.ctx, fmt.Sprint("wait", i), 0), nil)
	}
	x.succeed("last")
	wantError(t, errorOf(x.step("beyond", nil)), errs.ErrInvalid)
}
