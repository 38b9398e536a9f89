package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// leftOutByEdit returns what the new schedule of an edit, sched, does not run although its caller may expect it to, nil if
// there is nothing. next is the due time that the edit sets.
func (d *DueTimes) leftOutByEdit(job string, def *store.Definition, sched *schedule.Schedule, old StoredJob, next int64, now time.Time) *raftfsm.LeftOut {
	// A program may compute its job's own schedule at each start, and rely on MaxRuns to run it only once.
	expectsRuns := isOfGroup(job) || def.Misfire == store.Misfire_MISFIRE_ALL
	out := &raftfsm.LeftOut{AllRuns: expectsRuns && next != 0 && maxRunsUsedUp(def, old.State)}
	start, hasStarted := justStarted(sched, now)
	if hasStarted && def.Misfire == store.Misfire_MISFIRE_ALL && (next == 0 || next > start) {
		out.Start = start
	}
	if out.Start == 0 && !out.AllRuns {
		return nil
	}
	former, invalid := d.Schedules.Get(old.Job.Definition.Schedule, job)
	if invalid != nil || old.Job.Definition.Schedule == "" {
		return out
	}
	// StartingAt(time.Now()) gives another text at each start of a program, and when a customer's request is repeated.
	_, formerHasJustStarted := justStarted(former, now)
	mayBeRepeated := hasStarted && (!isOfGroup(job) || formerHasJustStarted)
	if mayBeRepeated && sched.HasRhythmOf(former) {
		return nil
	}
	if !former.Is(schedule.KindAfter) && former.Due(time.Unix(0, start)) { // the former schedule accounts for it
		out.Start = 0
	}
	out.AllRuns = out.AllRuns && !sched.Continues(former)
	return out
}
