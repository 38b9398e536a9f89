package steps

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// Refusal is an error of a program. Only its method reveals that it matches errDeclined, and its text hides its code.
type Refusal struct{ code string }

func (Refusal) Error() string        { return "refused" }
func (Refusal) Is(target error) bool { return target == errDeclined }

func TestLaterAttemptGetsTheSameAnswersFromAnError(t *testing.T) {
	x := newExecution(t)
	for _, ran := range [][]string{{"pay", "fallback"}, nil} {
		_, err := x.step("pay", dispatch.Permanent(Refusal{"expired"}))
		var got Refusal
		if !isPermanent(err) || !errors.Is(err, errDeclined) || errors.Is(err, errBoom) || !errors.As(err, &got) || got.code != "expired" {
			t.Errorf("attempt %d gets %v, with %+v", x.Attempt.Number, err, got.code)
		}
		x.succeed("fallback")
		x.wantRan(ran...)
		x.nextAttempt()
	}
}

func TestStoredErrorAnswersAsManyCallsAsHaveFailed(t *testing.T) {
	x := newExecution(t)
	for _, ran := range [][]string{{"pay", "pay"}, nil} {
		x.nextAttempt()
		wantError(t, x.decline("pay"), errDeclined)
		wantError(t, x.decline("pay"), errDeclined)
		x.wantRan(ran...)
	}
	x.succeed("pay")
	x.wantRan("pay")
	x.nextAttempt()
	x.succeed("pay")
	x.wantRan()
}

func TestPermanentErrorsThatAreNotStored(t *testing.T) {
	for name, cause := range map[string]func(x *execution, cancelStep func()) error{
		"the attempt has ended": func(x *execution, _ func()) error {
			x.interrupt(errBoom)
			return errBoom
		},
		"the step was canceled": func(_ *execution, cancelStep func()) error {
			cancelStep()
			return context.Canceled
		},
		"another release may avoid it": func(*execution, func()) error { return errUndecodable },
	} {
		t.Run(name, func(t *testing.T) {
			x := newExecution(t)
			ctx, cancel := context.WithCancel(x.ctx)
			defer cancel()
			_, err := Step(ctx, x.Runner, "a", func(context.Context) (int, error) { return 0, dispatch.Permanent(cause(x, cancel)) })
			if !isPermanent(err) || x.checkpoint != nil {
				t.Errorf("got %v, and the checkpoint %v", err, x.checkpoint)
			}
		})
	}
}

func TestErrorThatCannotBeSavedStopsTheAttempt(t *testing.T) {
	x := newExecution(t)
	x.saveErr = errBoom
	wantError(t, x.decline("pay"), errDeclined)
	x.saveErr = nil
	wantError(t, errorOf(x.step("fallback", nil)), errBoom)
	wantError(t, x.end(nil), errBoom)
	x.wantRan("pay")
}

func TestWhichFailedStepsARedriveRepeats(t *testing.T) {
	for name, c := range map[string]struct {
		handlerReturns func(a, c, d error) error
		failedSteps    bool
		ran, kept      []string
	}{
		"the returned one":    {handlerReturns: func(a, _, _ error) error { return fmt.Errorf("at last: %w", a) }, ran: []string{"a", "d"}, kept: []string{"c"}},
		"the joined ones":     {handlerReturns: func(a, c, _ error) error { return errors.Join(a, c) }, ran: []string{"a", "c", "d"}},
		"the row at the end":  {handlerReturns: func(_, _, _ error) error { return errBoom }, ran: []string{"c", "d"}, kept: []string{"a"}},
		"all, on the request": {handlerReturns: func(_, _, d error) error { return d }, failedSteps: true, ran: []string{"a", "c", "d"}},
	} {
		t.Run(name, func(t *testing.T) {
			x := newExecution(t)
			errA := x.decline("a")
			x.succeed("b")
			errC := x.decline("c")
			errD := x.decline("d") // no step follows it, so each redrive repeats it
			x.EndWith(c.handlerReturns(errA, errC, errD))

			x.redriveWith(c.failedSteps)
			for _, name := range []string{"a", "b", "c", "d"} {
				_, _ = x.step(name, nil)
			}
			x.wantRan(c.ran...)
			if !slices.Equal(x.kept, c.kept) {
				t.Errorf("the redrive has kept %q, want %q", x.kept, c.kept)
			}
		})
	}
}

// Each release must store the same bytes for the same error.
func TestStoredNamesOfErrorTypesAreFrozen(t *testing.T) {
	x := newExecution(t)
	declined := x.decline("a")
	_, _ = Step(x.ctx, x.Runner, "b", func(context.Context) (int, error) {
		return 0, errors.Join(declined, x.Sleep(x.ctx, "nap", time.Hour))
	})
	saved, err := store.StepsToContinue(x.checkpoint, store.LastRedrive{})
	if err != nil {
		t.Fatal(err)
	}
	stored := saved.List[len(saved.List)-1].Error
	for _, typeAndText := range []string{
		`*chronos.stepError step "a": declined`,
		`*chronos.suspension chronos: the execution sleeps in "nap" until 2030-01-01T01:00:00Z; the handler must return this error, and wrap it only with %w`,
	} {
		h := fnv.New64a()
		h.Write([]byte(typeAndText))
		if !slices.Contains(stored.GetFingerprints(), h.Sum64()) {
			t.Errorf("there is no fingerprint of %s", typeAndText)
		}
	}
	if len(stored.GetValues()) > 0 {
		t.Errorf("values are stored: %v", stored.Values)
	}
}
