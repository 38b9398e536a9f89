package steps

import (
	"context"
	"math"
	"testing"
	"time"
)

func TestLaterAttemptSkipsFinishedSteps(t *testing.T) {
	x := newExecution(t)
	x.succeed("a", "b")
	wantError(t, errorOf(x.step("c", errBoom)), errBoom)
	wantError(t, errorOf(x.step("c", errBoom)), errBoom)
	x.wantRan("a", "b", "c", "c")

	x.nextAttempt() // a release without "a"
	x.succeed("c", "b")
	x.wantRan("c")

	x.nextAttempt()
	if got, err := x.step("a", nil); got != 1 || err != nil {
		t.Errorf("got %d, %v; want the result of the first attempt", got, err)
	}
	wantError(t, x.end(nil), nil)
}

func TestFirstCallReturnsTheDecodedCopy(t *testing.T) {
	type result struct{ Stored, hidden int }
	x := newExecution(t)
	got, err := Step(x.ctx, x.Runner, "a", func(context.Context) (result, error) { return result{1, 2}, nil })
	if got != (result{Stored: 1}) || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestEndedContextRunsNoFurtherFunction(t *testing.T) {
	x := newExecution(t)
	x.succeed("a")
	x.nextAttempt()
	x.interrupt(errBoom)
	x.succeed("a")
	wantError(t, errorOf(x.step("b", nil)), errBoom)
	x.wantRan()
}

func TestFunctionOrResultThatCannotBeUsed(t *testing.T) {
	x := newExecution(t)
	wantMistake(t, errorOf(Step[int](x.ctx, x.Runner, "nil", nil)), "has no function")
	wantMistake(t, errorOf(Step(x.ctx, x.Runner, "chan", func(context.Context) (chan int, error) { return nil, nil })), "cannot be read from JSON")
	wantMistake(t, errorOf(Step(x.ctx, x.Runner, "NaN", func(context.Context) (float64, error) { return math.NaN(), nil })), "cannot be stored as JSON")
	wantMistake(t, errorOf(x.step("NaN", nil)), "is used twice") // its work is done
}

func TestStepThatAnotherReleaseHasSaved(t *testing.T) {
	x := newExecution(t)
	x.succeed("number", "step")
	wantError(t, x.Sleep(x.ctx, "sleep", 0), nil)
	x.nextAttempt()
	wantOtherRelease(t, errorOf(Step(x.ctx, x.Runner, "number", func(context.Context) (string, error) { return "", nil })), "has a stored result that is not a string")
	wantOtherRelease(t, errorOf(x.step("sleep", nil)), "was a Sleep")
	wantOtherRelease(t, x.Sleep(x.ctx, "step", time.Hour), "was a Step")
}
