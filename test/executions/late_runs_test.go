package executions

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// missSixMinutes lets a job with MisfireAll miss the due times from 00:01 to 00:06.
func missSixMinutes(r *rig.Node, job chronos.Job, work time.Duration) {
	job.Misfire = chronos.MisfireAll
	if job.Schedule.IsZero() {
		job.Schedule = chronos.Cron("* * * * *")
	}
	r.MustHandle(rig.Busy(work))
	r.MustPut(job)
	if again := r.MustPut(r.MustGet("job")); again.Version != 1 {
		r.T.Errorf("Get and Put give version %d with the policy %q", again.Version, again.Overlap)
	}
	r.AdvanceTo("00:06:30")
	r.Start()
}

func TestLateRunsGoInOrder(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		job  chronos.Job
		work time.Duration
		want []int // the first minutes that run
	}{
		{"quick", chronos.Job{}, time.Second, []int{1, 2, 3, 4, 5, 6, 7}},
		{"jitter", chronos.Job{Schedule: chronos.Cron("* * * * *").Jitter(25 * time.Second)}, time.Second, []int{1, 2, 3, 4, 5, 6, 7}},
		{"dates", chronos.Job{Schedule: chronos.Union(chronos.At(rig.At("00:01:00")), chronos.At(rig.At("00:02:00")), chronos.At(rig.At("00:03:00")))}, time.Second, []int{1, 2, 3}},
		{"due while it catches up", chronos.Job{}, 41 * time.Second, []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20}},
		{"beyond the maximum", chronos.Job{CatchUpMax: 3}, 41 * time.Second, []int{1, 2, 3, 7, 8, 9}},
		{"every node", chronos.Job{Placement: chronos.Placement{EveryNode: true}}, 41 * time.Second, []int{1, 2, 3, 4, 5, 6, 7, 8, 9}},
		{"too slow to catch up", chronos.Job{}, 101 * time.Second, []int{1, 2, 3, 4, 5, 6, 7, 19, 21, 23}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				missSixMinutes(r, tc.job, tc.work)
				r.AdvanceTo("00:24:50")
				var got []int
				starts := r.CallTimes()
				for i, x := range r.Calls() {
					got = append(got, x.Due.Minute())
					if i > 0 && starts[i].Sub(starts[i-1]) < tc.work {
						t.Errorf("the run of %v overlaps", x.Due)
					}
				}
				if !slices.Equal(got[:min(len(got), len(tc.want))], tc.want) {
					t.Errorf("the minutes %v ran, want %v", got, tc.want)
				}
			})
		})
	}
}

func TestTriggerAmongLateRunsIsSkipped(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		missSixMinutes(r, chronos.Job{}, 2*time.Second)
		r.AdvanceTo("00:06:35")
		awaitEnd(r, r.MustTrigger("job", chronos.TriggerRequest{}).ID, chronos.StatusSkipped)
	})
}

func TestWarningAboutDueTimesLeftOut(t *testing.T) {
	for _, tc := range []struct {
		job  chronos.Job
		want string
	}{
		{chronos.Job{}, ""},
		{chronos.Job{CatchUpMax: 2}, "job=job count=4 reason=Job.CatchUpMax"},
		{chronos.Job{CatchUpWindow: 3 * time.Minute}, "job=job count=3 reason=Job.CatchUpWindow"},
		{chronos.Job{Overlap: chronos.OverlapSkip}, "job=job count=5 reason=Job.Overlap"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			var log rig.SafeBuffer
			logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			rig.InMemory(t, chronos.Options{Logger: logger}, func(r *rig.Node) {
				missSixMinutes(r, tc.job, time.Second)
				r.AdvanceTo("00:06:50")
			})
			if got := log.String(); !strings.Contains(got, tc.want) || strings.Count(got, "MisfireAll") != min(len(tc.want), 1) {
				t.Errorf("the log has %q", got)
			}
		})
	}
}
