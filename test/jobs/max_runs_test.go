package jobs

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Another job has the only slot until 00:03:40. The runs that miss their deadline meanwhile do not use up MaxRuns.
func TestMaxRunsLeavesOutMissedRuns(t *testing.T) {
	t.Parallel()
	everyMinute := chronos.Every(time.Minute)
	pauseUntil := func(clock string) func(*rig.Node, chronos.Job) {
		return func(r *rig.Node, _ chronos.Job) {
			r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At(clock)}))
		}
	}
	editTo := func(s chronos.Schedule) func(*rig.Node, chronos.Job) {
		return func(r *rig.Node, job chronos.Job) {
			job.Schedule = s
			r.MustPut(job)
		}
	}
	for _, tc := range []struct {
		name         string
		schedule     chronos.Schedule
		deadline     time.Duration
		whileWaiting func(*rig.Node, chronos.Job)
		starts       string
	}{
		{"interval", everyMinute, 10 * time.Second, nil, "00:04:00"},
		{"fixed delay", chronos.After(time.Minute), 10 * time.Second, nil, "00:04:30.000"},
		{"due times pass during the wait", everyMinute, 150 * time.Second, nil, "00:03:40"},
		{"no further due time", chronos.At(rig.At("00:01:00")), 10 * time.Second, nil, ""},
		{"missed in a pause", everyMinute, 10 * time.Second, pauseUntil("00:04:30"), "00:05:00"},
		{"missed after a pause", everyMinute, 150 * time.Second, pauseUntil("00:03:10"), "00:04:00"},
		{"missed after an edit", everyMinute, 10 * time.Second, editTo(chronos.Every(5 * time.Minute)), "00:05:00"},
		{"edited to a fixed delay", everyMinute, 10 * time.Second, editTo(chronos.After(3 * time.Minute)), "00:04:10.000"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				key := chronos.Concurrency{Key: "db"}
				job := chronos.Job{Schedule: tc.schedule, StartDeadline: tc.deadline, MaxRuns: 1, RemoveAfter: true, Concurrency: key}
				r.MustHandle(rig.Succeed)
				r.MustHandleAs("slow", rig.Busy(220*time.Second))
				r.MustPut(job)
				r.MustPut(chronos.Job{ID: "other", Handler: "slow", Concurrency: key})
				r.Start()
				r.MustTrigger("other", chronos.TriggerRequest{})
				r.AdvanceTo("00:01:05")
				r.ForgetCalls()
				if tc.whileWaiting != nil {
					tc.whileWaiting(r, job)
				}
				r.AdvanceTo("00:07:00")
				r.WantStarts(tc.starts)
				_, err := r.Get(r.Ctx, "job")
				rig.WantError(r.T, err, chronos.ErrNotFound)
			})
		})
	}
}
