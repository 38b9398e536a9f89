package planner

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// startOf returns when the run of a due time is to start. The job's jitter delays it, but never as far as
// the next due time, which is 0 if there is none.
func startOf(sched *schedule.Schedule, job string, due, next int64) int64 {
	var nextTime time.Time
	if next != 0 {
		nextTime = time.Unix(0, next)
	}
	return due + int64(sched.Offset(job, time.Unix(0, due), nextTime))
}

// spreadMissedRuns moves the runs of a Fire that are made up after an outage, so that their jitter counts
// from its end.
func spreadMissedRuns(fire *raftfsm.Fire, def *store.Definition, t present) {
	before := fire.NextDue
	for _, run := range slices.Backward(fire.Runs) {
		if t.missed(run.StartAt) {
			run.StartAt = t.makeUpAt(def, run.Due, run.StartAt, before)
		} else {
			before = run.StartAt
		}
	}
}

// makeUpAt returns when to make up a start that an outage has missed: as long after the outage as it was
// after its due time, so that jobs with jitter do not all start at once. That is before the job's next
// start, unless that is 0. A job with a start deadline does not wait, because the deadline would move, too.
// Neither does a job whose runs could expire meanwhile.
func (t present) makeUpAt(def *store.Definition, due, start, nextStart int64) int64 {
	jitter := start - due
	switch room := nextStart - t.outageEnd; {
	case jitter == 0 || def.StartDeadline > 0 || def.Expires > 0:
		return start
	case nextStart == 0:
		return t.outageEnd + jitter
	case room > 0:
		return t.outageEnd + jitter%room
	}
	return start
}

// readyCommand returns the command that lets the next attempt of an execution start. A scheduled run that
// waited for its jitter when an outage came is treated like the due times that the outage has missed. The
// result is nil if it is put aside to be made up later.
func (p *Planner) readyCommand(r *store.Reader, e task, t present) *raftfsm.Ready {
	ready := &raftfsm.Ready{Job: e.Job, Execution: e.Exec, ReadyAt: e.At}
	if !t.missed(e.At) {
		return ready
	}
	x, _ := r.Execution(e.Job, e.Exec) // the state machine reports what cannot be read
	if x == nil || x.Origin != store.Origin_ORIGIN_SCHEDULE || x.Attempts > 0 {
		return ready
	}
	id := store.SeriesID(e.Job, x.Group)
	stored, err := ReadStoredJob(r, id)
	if err != nil || stored.Job == nil {
		return ready
	}
	def := stored.Job.Definition
	ready.Missed = p.whyNotMadeUp(id, def, x.Due, t.now)
	if at := t.makeUpAt(def, x.Due, e.At, stored.Due()); ready.Missed == store.Reason_REASON_NONE && at > t.now {
		p.agenda.revisitAt(e, at)
		return nil
	}
	return ready
}

// whyNotMadeUp returns why a job's policy does not run a missed due time, REASON_NONE if it does.
func (p *Planner) whyNotMadeUp(job string, def *store.Definition, due, now int64) store.Reason {
	sched, err := p.cfg.Schedules.Get(def.Schedule, job)
	switch {
	case err != nil || sched.Is(schedule.KindAt) || sched.Is(schedule.KindAfter): // they run however late they are
		return store.Reason_REASON_NONE
	case def.CatchUpWindow > 0 && now-due > def.CatchUpWindow:
		return store.Reason_REASON_WINDOW
	case def.Misfire == store.Misfire_MISFIRE_SKIP:
		return store.Reason_REASON_CATCH_UP
	}
	return store.Reason_REASON_NONE
}
