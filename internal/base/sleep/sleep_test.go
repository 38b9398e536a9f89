package sleep

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestForEndsWithItsTimeOrItsContext(t *testing.T) {
	for name, c := range map[string]struct {
		sleep, timeout, takes time.Duration
		err                   error
	}{
		"the time passes":       {time.Second, time.Minute, time.Second, nil},
		"no time":               {0, time.Minute, 0, nil},
		"a negative time":       {-time.Second, time.Minute, 0, nil},
		"the context ends":      {time.Minute, time.Second, time.Second, context.DeadlineExceeded},
		"the context has ended": {time.Minute, 0, 0, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				err := For(ctx, c.sleep)
				if took := time.Since(began); err != c.err || took != c.takes {
					t.Errorf("For returns %v after %v, want %v after %v", err, took, c.err, c.takes)
				}
			})
		})
	}
}

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	for name, c := range map[string]struct {
		backoff Backoff
		want    []time.Duration
	}{
		"the limit ends the doubling":  {Backoff{First: 5, Max: 30}, []time.Duration{5, 10, 20, 30, 30}},
		"the first delay has no limit": {Backoff{First: 50, Max: 30}, []time.Duration{50, 30, 30}},
	} {
		for _, when := range []string{"at first", "after Reset"} {
			var got []time.Duration
			for range c.want {
				got = append(got, c.backoff.Next())
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, %s: the delays are %v, want %v", name, when, got, c.want)
			}
			c.backoff.Reset()
		}
	}
}
