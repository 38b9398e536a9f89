package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// correctZone returns the command that moves the job to its first due time after continueAfter, if new
// time-zone data has made the stored due time wrong.
func (c *jobCorrector) correctZone(continueAfter int64) []*raftfsm.Command {
	if c.job.Definition.FixedDelay > 0 || c.st.NextDue == 0 { // no due time that depends on a time zone
		return nil
	}
	next := nextAfter(c.sched, continueAfter)
	storedIsGone := !c.sched.Due(time.Unix(0, c.st.NextDue))
	hasEarlier := next != 0 && next < c.st.NextDue
	if !storedIsGone && !hasEarlier {
		return nil
	}
	return []*raftfsm.Command{c.command(zoneCorrection(c.sched, c.id, c.job, c.st, next, c.now))}
}

// zoneCorrectionWhenDue returns the Fire for a job that is about to run at a due time which new time-zone
// data has removed. The Fire runs nothing, and sets a next due time after all that the job has handled.
func zoneCorrectionWhenDue(r *store.Reader, sched *schedule.Schedule, id string, job *store.Job, st *store.Schedule, now int64) *raftfsm.Fire {
	latestPlausible := max(now, st.NextDue) // only a fast clock can have stored a later time
	handledUpTo := min(latestTimeReached(r, job, st), latestPlausible)
	return zoneCorrection(sched, id, job, st, nextAfter(sched, max(handledUpTo, now)), now)
}

// zoneCorrection returns a Fire command that runs nothing, and moves a job to the due time next after the
// time-zone data has changed. Due times that the change has moved into the past are recorded as missed.
func zoneCorrection(sched *schedule.Schedule, id string, job *store.Job, st *store.Schedule, next, now int64) *raftfsm.Fire {
	fire := emptyFire(id, job, st)
	fire.NextDue = next
	if missed := missedByZoneChange(sched, job, st, now); missed != nil {
		fire.Spans = []*raftfsm.Span{missed}
	}
	return fire
}

// latestTimeReached returns the latest time that a job is known to have reached: its last due time,
// its last edit, or the newest time in the log. New time-zone data must not make it due before
// that.
func latestTimeReached(r *store.Reader, job *store.Job, st *store.Schedule) int64 {
	return max(st.LastDue, job.UpdatedAt, r.Applied().GetLogTime())
}

// missedByZoneChange returns the range of due times that new time-zone data has moved into the past, nil if
// there are none. For example, today's run moves from 10:00 to 9:00 UTC, and it is 9:30.
func missedByZoneChange(sched *schedule.Schedule, job *store.Job, st *store.Schedule, now int64) *raftfsm.Span {
	recordedUpTo := st.LastDue
	firstMissed := nextAtOrAfter(sched, max(recordedUpTo+1, scheduleAppliesFrom(job, st)))
	if firstMissed == 0 || firstMissed > now {
		return nil
	}
	span := &raftfsm.Span{From: firstMissed, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_ZONE}
	span.Count, span.To, span.More = countDue(sched, firstMissed, now, recountMax)
	return span
}

// scheduleAppliesFrom returns from when on a job's current schedule counts: just after its last edit, or
// from its next due time if the edit has kept an overdue one. The job must have a next due time.
func scheduleAppliesFrom(job *store.Job, st *store.Schedule) int64 {
	return min(job.UpdatedAt+1, st.NextDue)
}
