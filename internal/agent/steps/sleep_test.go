package steps

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
)

func TestFirstCallSetsTheEndOfASleep(t *testing.T) {
	x := newExecution(t)
	end := x.clock.Add(time.Hour)
	err := x.Sleep(x.ctx, "nap", time.Hour)
	if !errors.Is(err, errs.ErrSleeping) || !strings.Contains(err.Error(), "until 2030-01-01T01:00:00Z") {
		t.Errorf("got %v", err)
	}
	wantError(t, errorOf(x.step("a", nil)), err)

	x.clock = end.Add(-1)
	x.nextAttempt()
	wantError(t, x.end(x.Sleep(x.ctx, "nap", 0)), errAsleep)
	if x.sleepUntil != end.UnixNano() {
		t.Errorf("it sleeps until %v", time.Unix(0, x.sleepUntil))
	}

	x.clock = end
	x.nextAttempt()
	wantError(t, x.Sleep(x.ctx, "nap", time.Hour), nil)
}

func TestSleepStaysOverOnAClockThatIsBehind(t *testing.T) {
	x := newExecution(t)
	wantError(t, x.Sleep(x.ctx, "none", 0), nil)
	wantError(t, x.end(x.Sleep(x.ctx, "nap", time.Hour)), errAsleep)
	x.clock = x.clock.Add(-time.Minute)
	for _, x.wokenFrom = range []int64{x.sleepUntil, 0} {
		x.nextAttempt()
		wantError(t, x.Sleep(x.ctx, "none", 0), nil)
		wantError(t, x.Sleep(x.ctx, "nap", time.Hour), nil)
		x.succeed("saves that")
	}
}

func TestAttemptSleepsUnlessItHasAlsoFailed(t *testing.T) {
	for name, c := range map[string]struct {
		handlerReturns func(sleeping error) error
		want           error
	}{
		"nil":           {func(error) error { return nil }, errAsleep},
		"wrapped":       {func(err error) error { return fmt.Errorf("waiting: %w", err) }, errAsleep},
		"joined alone":  {func(err error) error { return errors.Join(err, err) }, errAsleep},
		"joined":        {func(err error) error { return errors.Join(err, errBoom) }, errBoom},
		"another error": {func(error) error { return errBoom }, errBoom},
	} {
		t.Run(name, func(t *testing.T) {
			x := newExecution(t)
			wantError(t, x.end(c.handlerReturns(x.Sleep(x.ctx, "nap", time.Hour))), c.want)
		})
	}
}

func TestIgnoredMistakeOfASleepFailsTheAttempt(t *testing.T) {
	const century = 100 * 365 * 24 * time.Hour
	x := newExecution(t)
	wantMistake(t, x.Sleep(x.ctx, "nap", century+1), "at most 876000h0m0s")
	wantError(t, x.end(nil), errs.ErrInvalid)
	x.nextAttempt()
	wantError(t, x.Sleep(x.ctx, "nap", century), errs.ErrSleeping)
}
