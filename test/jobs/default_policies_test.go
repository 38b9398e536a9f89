package jobs

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMisfireAllRunsDueTimesOfAnyAge(t *testing.T) {
	const day = 24 * time.Hour
	daily := chronos.Cron("0 6 * * *")
	for name, c := range map[string]struct {
		job          chronos.Job
		storedWindow time.Duration // of the definition before the outage
		want         int64
	}{
		"monthly":                   {chronos.Job{Schedule: chronos.Cron("0 6 2 * *")}, 0, 1},
		"daily":                     {chronos.Job{Schedule: daily}, 0, 3},
		"CatchUpMax":                {chronos.Job{Schedule: daily, CatchUpMax: 2}, 0, 2},
		"a window":                  {chronos.Job{Schedule: daily, CatchUpWindow: day}, day, 1},
		"a window that the job had": {chronos.Job{Schedule: daily}, day, 3},
	} {
		t.Run(name, func(t *testing.T) {
			rig.PassesDays(t)
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				var runs atomic.Int64
				live := func(window time.Duration) {
					job := c.job
					job.ID, job.Misfire, job.CatchUpWindow = "bill", chronos.MisfireAll, window
					chronos.Define(r.Scheduler, job, func(context.Context, chronos.Execution, struct{}) error {
						runs.Add(1)
						return nil
					})
					r.Start()
					time.Sleep(20 * time.Second)
				}
				live(c.storedWindow)
				r.Stop()
				time.Sleep(3 * day)
				r.Open()
				live(c.job.CatchUpWindow)
				if runs.Load() != c.want {
					t.Errorf("%d runs, want %d: %q", runs.Load(), c.want, r.LedgerText("bill"))
				}
			})
		})
	}
}

func TestDelayAsksForRetries(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for retry, want := range map[chronos.Retry]int{
			{Initial: time.Minute}:                 20,
			{Max: time.Minute}:                     20,
			{Multiplier: 3}:                        20,
			{}:                                     1,
			{MaxElapsed: time.Hour}:                1,
			{MaxLost: 5}:                           1,
			{NoJitter: true}:                       1,
			{MaxAttempts: 1, Initial: time.Minute}: 1,
			{MaxAttempts: 3, Max: time.Minute}:     3,
		} {
			r.MustPut(chronos.Job{Retry: retry})
			read := r.MustGet("job")
			again := r.MustPut(read) // it has all delays filled in
			if read.Retry.MaxAttempts != want || again.Version != read.Version {
				t.Errorf("%+v gives %d attempts, and %d after Get and Put; want %d", retry, read.Retry.MaxAttempts, again.Retry.MaxAttempts, want)
			}
		}
		r.MustPut(chronos.Job{Retry: chronos.Retry{Max: time.Second}})
		r.MustHandle(rig.Fail)
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		if n := len(r.Calls()); n != 20 {
			t.Errorf("%d attempts", n)
		}
	})
}

// The same code stores another definition than the last release did. That must not run a finished job again, or fail the start.
func TestFurtherAttemptsLeaveAFinishedJobAlone(t *testing.T) {
	for _, removeAfter := range []bool{false, true} {
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			var runs atomic.Int64
			for _, attempts := range []int{1, 0, 1} {
				retry := chronos.Retry{MaxAttempts: attempts, Initial: time.Minute}
				job := chronos.Job{ID: "launch", Schedule: chronos.At(rig.At("00:00:05")), Retry: retry, RemoveAfter: removeAfter}
				chronos.Define(r.Scheduler, job, func(context.Context, chronos.Execution, struct{}) error {
					runs.Add(1)
					return nil
				})
				r.Start()
				time.Sleep(10 * time.Second)
				r.Stop()
				time.Sleep(48 * time.Hour)
				r.Open()
			}
			if runs.Load() != 1 {
				t.Errorf("%d runs", runs.Load())
			}
		})
	}
}
