package executions

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// sentry collects what the manual's recipe reports.
type sentry struct {
	mu    sync.Mutex
	heard []string
}

func (s *sentry) listen(_ string, o *chronos.Options) { o.OnFailure = s.capture }

func (s *sentry) capture(x chronos.Execution, last chronos.Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard = append(s.heard, fmt.Sprintf("%s %s(%s): %v", x.Note, x.Status, x.Reason, last.Err))
}

func (s *sentry) want(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	rig.WantSame(t, "reports", s.heard, want)
}

func TestOnlyOnFailureHearsOfFailuresOutsideOfAttempts(t *testing.T) {
	var p reporter
	var reports sentry
	opts := p.options()
	opts.OnFailure = func(x chronos.Execution, last chronos.Attempt) {
		reports.capture(x, last)
		panic("this must not stop further reports")
	}
	rig.InMemory(t, opts, func(r *rig.Node) {
		r.MustHandle(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(10*time.Second, rig.ErrBoom) })
		r.MustPut(chronos.Job{Parallel: 2, Retry: chronos.Retry{MaxAttempts: 2, MaxElapsed: time.Minute}})
		r.Start()
		first := r.MustTrigger("job", chronos.TriggerRequest{Note: "first", Group: "a"})
		time.Sleep(time.Second)
		r.MustTrigger("job", chronos.TriggerRequest{Note: "second", Group: "b"})
		time.Sleep(time.Second)
		r.Must(errors.Join(r.PauseGroup(r.Ctx, "job", "a", ""), r.PauseGroup(r.Ctx, "job", "b", "")))
		time.Sleep(time.Minute)
		reports.want(t, "first failed(deadline): "+rig.ErrBoom.Error(), "second failed(deadline): "+rig.ErrBoom.Error())
		if heard := p.take(first.ID); len(heard) != 1 || heard[0].Final {
			t.Errorf("after one attempt, Around has heard %+v", heard)
		}
	})
}
