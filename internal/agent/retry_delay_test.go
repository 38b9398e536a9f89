package agent

import (
	"math"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// The delay doubles with each failure up to the limit, and never overflows.
func TestRetryDelay(t *testing.T) {
	retry := &store.Retry{Initial: int64(time.Second), Multiplier: 2, Max: int64(time.Hour), NoJitter: true}
	for n, want := range map[int]time.Duration{1: time.Second, 2: 2 * time.Second, 11: 1024 * time.Second, 13: time.Hour, math.MaxInt32: time.Hour} {
		if got := retryDelay(retry, n, 0.5); got != want {
			t.Errorf("after %d failures: %v, want %v", n, got, want)
		}
	}
	retry.NoJitter = false
	for range 1000 {
		if d := retryDelay(retry, 3, new(Agent).jitter("", 3)); d <= 0 || d > 4*time.Second {
			t.Fatalf("with jitter: %v", d)
		}
	}
	if d := retryDelay(nil, 5, 0.5); d != 0 {
		t.Errorf("without a policy: %v", d)
	}
}
