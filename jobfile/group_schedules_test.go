package jobfile_test

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

func (r *rig) scheduleGroup(job string) {
	r.t.Helper()
	if _, err := r.Schedule(r.ctx, job, "ann", chronos.Cron("@daily"), nil); err != nil {
		r.t.Fatal(err)
	}
}

func TestRemovalKeepsSchedulesOfGroups(t *testing.T) {
	bubble(t, func(r *rig) {
		o := jobfile.ReconcileOptions{AllowEmpty: true}
		r.declare("file", o, job("digest"))
		r.scheduleGroup("digest")
		if plan := r.declare("file", o).String(); !strings.Contains(plan, "- digest (its schedules of groups stop, 1 in all") {
			t.Errorf("the plan does not warn: %s", plan)
		}
		time.Sleep(10 * time.Minute)
		r.declare("file", o, job("digest"))
		if g, err := r.ScheduleOf(r.ctx, "digest", "ann"); g.NextDue.IsZero() {
			t.Errorf("the schedule is not back: %+v, %v", g, err)
		}
	})
}

func TestJobWithSchedulesOfGroupsIsNotOver(t *testing.T) {
	bubble(t, func(r *rig) {
		j := chronos.Job{ID: "digest", Handler: "h", Schedule: chronos.At(time.Now().Add(time.Second))}
		r.declare("file", jobfile.ReconcileOptions{}, j)
		r.scheduleGroup("digest")
		time.Sleep(time.Minute)
		j.Timeout = time.Hour
		wantPlan(t, r.declare("file", jobfile.ReconcileOptions{}, j), "~ digest (timeout)\n0 to add, 1 to change, 0 to remove, 0 unchanged")
	})
}
