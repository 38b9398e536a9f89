package backups

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// A storeError is a failure of a call of the store.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

const (
	// retryFirst is the pause after the first failure. Each further one is twice as long.
	retryFirst = 500 * time.Millisecond
	// retryLimit is how long after the first failure the last try may begin.
	retryLimit = 20 * time.Second
)

// Retry calls try, and repeats it for up to retryLimit while the store fails with a transient error. A start needs
// that, because unlike a Keeper it has no next round.
func Retry(ctx context.Context, log *slog.Logger, try func() error) error {
	var giveUp time.Time
	backoff := sleep.Backoff{First: retryFirst, Max: retryLimit}
	for {
		err := try()
		if ctx.Err() != nil || !isTransient(err) {
			return err
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(retryLimit)
			log.Warn("chronos: the store of backups fails; trying again", "error", err, "duration", retryLimit,
				"advice", "check the backup store, and start no deployment until it works")
		}
		if left := time.Until(giveUp); left <= 0 || sleep.For(ctx, min(backoff.Next(), left)) != nil {
			return err
		}
	}
}

// isTransient reports whether an error is a failure of the store that may be over within retryLimit.
func isTransient(err error) bool {
	lasts := IsDamage(err) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, errListingTooLong)
	return errors.As(err, new(storeError)) && !lasts
}

// timeLeft returns the time until the deadline of ctx, or the longest duration if ctx has no deadline.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return math.MaxInt64
}
