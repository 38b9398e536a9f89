package commit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
)

func TestRetryWhileLeaderless(t *testing.T) {
	noLeader, fenced, timeout := errs.ErrNoLeader, errs.ErrFenced, context.DeadlineExceeded
	type try struct {
		takes time.Duration
		err   error
	}
	const limit = 2*LeaderPause + LeaderPause/2
	for name, c := range map[string]struct {
		tries []try
		want  []error
	}{
		"success":                           {[]try{{}}, nil},
		"another error":                     {[]try{{0, errTest}}, []error{errTest}},
		"a leader appears":                  {[]try{{0, noLeader}, {0, fenced}, {}}, nil},
		"the context ends in a pause":       {[]try{{0, noLeader}, {0, noLeader}, {0, fenced}}, []error{timeout, fenced}},
		"it ends in the first try":          {[]try{{limit, timeout}}, []error{timeout}},
		"it ends in a later try":            {[]try{{0, noLeader}, {limit, timeout}}, []error{timeout, noLeader}},
		"that try fails for another reason": {[]try{{0, noLeader}, {limit, errTest}}, []error{errTest}},
		"that try succeeds":                 {[]try{{0, noLeader}, {limit, nil}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				left := c.tries
				err := RetryWhileLeaderless(ctx, func() error {
					if len(left) == 0 {
						t.Fatal("one try too many")
					}
					next := left[0]
					left = left[1:]
					time.Sleep(next.takes)
					return next.err
				})
				for _, e := range []error{noLeader, fenced, timeout, errTest} {
					if errors.Is(err, e) != errors.Is(errors.Join(c.want...), e) {
						t.Errorf("got %v, want %v", err, c.want)
					}
				}
				if len(left) > 0 {
					t.Errorf("%d tries are left", len(left))
				}
			})
		})
	}
}
