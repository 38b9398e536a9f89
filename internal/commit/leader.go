package commit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/errs"
)

// LeaderPause is the time between two attempts to reach a leader.
const LeaderPause = 100 * time.Millisecond

// RetryWhileLeaderless calls do again, until ctx ends, while it fails for lack of a leader or of
// contact with it.
func RetryWhileLeaderless(ctx context.Context, do func() error) error {
	for waited := false; ; waited = true {
		err := do()
		switch {
		case errors.Is(err, errs.ErrNoLeader), errors.Is(err, errs.ErrFenced):
		case waited && ctx.Err() != nil && errors.Is(err, ctx.Err()): // name the reason for the wait
			return fmt.Errorf("%w: %w", err, errs.ErrNoLeader)
		default:
			return err
		}
		if sleep.For(ctx, LeaderPause) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}
