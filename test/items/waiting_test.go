package items

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestWaitingWorkHoldsNothing sends items one by one, beside work that takes no time but often waits for its time.
func TestWaitingWorkHoldsNothing(t *testing.T) {
	limits := map[string]struct {
		options chronos.Options
		job     chronos.Job
	}{
		"Parallel":    {job: chronos.Job{Parallel: 1}},
		"Concurrency": {job: chronos.Job{Parallel: 9, Concurrency: chronos.Concurrency{Key: "k"}}},
		"capacity":    {chronos.Options{Concurrency: 1}, chronos.Job{Parallel: 9}},
	}
	waiters := map[string]struct {
		schedule chronos.Schedule
		result   func(ctx context.Context, attempt int) error
	}{
		"due times":   {schedule: chronos.Every(time.Second)},
		"jitter":      {schedule: chronos.Every(5 * time.Second).Jitter(4 * time.Second)},
		"long jitter": {schedule: chronos.Every(12 * time.Second).Jitter(11 * time.Second)},
		"At":          {},
		"retries":     {result: func(context.Context, int) error { return chronos.RetryAfter(time.Second, rig.ErrBoom) }},
		"polls":       {result: func(context.Context, int) error { return chronos.RetryAfter(time.Second, nil) }},
		"sleeps":      {result: func(ctx context.Context, n int) error { return chronos.Sleep(ctx, fmt.Sprint(n), time.Second) }},
	}
	for limitName, limit := range limits {
		for name, waiter := range waiters {
			t.Run(name+" under "+limitName, func(t *testing.T) {
				t.Parallel()
				rig.InMemory(t, limit.options, func(r *rig.Node) {
					var items, others atomic.Int64
					r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
						if x.Note == "ready" {
							items.Add(1)
							return nil
						}
						others.Add(1)
						if name == "due times" && x.Origin == chronos.OriginSchedule && !x.Due.Equal(time.Now()) {
							t.Errorf("the run of %v starts at %v", x.Due, time.Now())
						}
						if waiter.result == nil {
							return nil
						}
						return waiter.result(ctx, x.Attempt)
					})
					job := limit.job
					job.Schedule, job.Retry = waiter.schedule, chronos.Retry{MaxAttempts: 99}
					r.MustPut(job)
					r.Start()
					r.MustTrigger("job", chronos.TriggerRequest{At: time.Now().Add(time.Second)})
					for i := range int64(70) {
						r.MustTrigger("job", chronos.TriggerRequest{Note: "ready"})
						time.Sleep(25 * time.Millisecond)
						if items.Load() <= i {
							t.Errorf("item %d has not started at %s", i, rig.ClockText(time.Now()))
							return
						}
						time.Sleep(500 * time.Millisecond)
					}
					if n := others.Load(); n < 3 && (name != "At" || n != 1) {
						t.Errorf("the other work has run %d times", n)
					}
				})
			})
		}
	}
}
