package agent

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos/store"
)

// retryAfterMax limits the delay that a handler may ask for, so that adding it to a time never
// overflows.
const retryAfterMax = 100 * 365 * 24 * time.Hour

// retryDelay returns how long an execution waits for its next attempt after the n-th failure. The
// delay grows with each failure up to a limit, and is a random part of that, so that executions which
// failed together do not start together again. It does not overflow, whatever n is.
func retryDelay(r *store.Retry, n int, jitter float64) time.Duration {
	limit := float64(r.GetMax())
	d := float64(r.GetInitial()) * math.Pow(r.GetMultiplier(), float64(n-1))
	if math.IsNaN(d) || d > limit {
		d = limit
	}
	if !r.GetNoJitter() {
		d *= 1 - jitter // in (0, d]
	}
	return time.Duration(d)
}

// jitter draws the number in [0, 1) that shortens the delay after an attempt.
func (a *Agent) jitter(execution string, attempt int32) float64 {
	if a.cfg.Jitter != nil {
		return a.cfg.Jitter(execution, attempt)
	}
	return rand.Float64()
}
