package planner

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// misfireAfter is how late a due time must be to count as missed.
	misfireAfter = int64(time.Second)
)

// planFire decides what happens at a job's next due time, and returns that as a Fire command, with
// the job's priority. On time, the execution starts. Late, the misfire policy decides. If the
// time-zone data has changed, the schedule moves and nothing runs.
//
// The Fire is nil if the job is not due any more, or is put aside until later: the clock is
// not set, the job is busy, or another command has to be committed first.
func (p *Planner) planFire(r *store.Reader, e store.DueEntry, now int64) (*raftfsm.Fire, int32, error) {
	job, err := r.Job(e.Job)
	if err != nil {
		return nil, 0, err
	}
	st, err := r.Schedule(e.Job)
	if err != nil {
		return nil, 0, err
	}
	if job == nil || job.Deleted || st == nil || st.Paused || st.NextDue == 0 {
		return nil, 0, nil
	}
	due := st.NextDue
	if due > now+int64(p.cfg.LookAhead) {
		return nil, 0, nil // e is outdated: an edit has moved the due time, which has its own entry
	}
	p.clock.noteReading(now)        // to notice if the clock is set back from this reading
	if p.detectUnsetClock(r, now) { // the machine has not learned the time since it booted
		p.agenda.revisitAt(e, now+sleepMax)
		return nil, 0, nil
	}
	def := job.Definition
	busy := st.Active > 0 && def.Overlap != store.Overlap_OVERLAP_ALLOW_ALL
	skipRequested := due == st.SkipDue        // a caller has asked to skip this run
	if due > now && (busy || skipRequested) { // either may still change, so decide at the due time
		p.agenda.revisitAt(store.DueEntry{At: due, Kind: store.DueTick, Job: e.Job}, due)
		return nil, 0, nil
	}
	fire, err := p.fireBySchedule(r, e, job, st, now)
	if err != nil {
		return nil, 0, err
	}
	return fire, def.Priority, nil
}

// fireBySchedule returns the Fire for a job whose next due time can be committed now.
//
// A clock that ran ahead may have recorded that due time as missed. The Fire would find the record and
// run nothing, so a backfill has to run it first. Until then the job is put aside, and the Fire is nil.
func (p *Planner) fireBySchedule(r *store.Reader, e store.DueEntry, job *store.Job, st *store.Schedule, now int64) (*raftfsm.Fire, error) {
	def, due := job.Definition, st.NextDue
	sched, err := scheduleAcrossEdits(r, p.cfg.Schedules, e.Job, job, due, now)
	if err != nil {
		if _, invalid := p.cfg.Schedules.Get(def.Schedule, e.Job); invalid != nil {
			return nil, &scheduleError{def.Schedule, invalid}
		}
		return nil, err // the store cannot read a former version now
	}
	fixedDelay := sched.Is(schedule.KindAfter) // can be due at any time
	if !fixedDelay && !sched.Due(time.Unix(0, due)) {
		// Only new time-zone data takes a stored due time out of a schedule.
		return zoneCorrectionWhenDue(r, sched, e.Job, job, st, now), nil
	}
	fire, err := newFire(r, e.Job, job, st, sched, now)
	if err != nil {
		return nil, err
	}
	backfill, err := backfillWronglyMissed(r, def, st, fire, now)
	if err != nil {
		return nil, err
	}
	if backfill != nil {
		p.clock.queueBackfill(backfill) // watchClock commits it
		p.agenda.revisitAt(e, now+int64(busyDelay))
		return nil, nil
	}
	return fire, nil
}

// newFire returns the Fire command for a job's next due time. If that was missed, the Fire also covers the
// later ones up to now, as the misfire policy says. Schedules with fixed dates (At) or a fixed delay
// (After) are exempt from that policy.
//
// The job may have got another schedule while it was overdue: due at 1:00, edited at 1:10, planned at
// 1:20. sched then also holds the schedule from before the edit (the former one), and 1:00 may run only if
// the new schedule has it, too.
func newFire(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, now int64) (fire *raftfsm.Fire, err error) {
	due := st.NextDue
	fire = emptyFire(id, job, st)
	late := now-due > misfireAfter || st.CatchingUp
	fixedDelay, fixedDates := sched.Is(schedule.KindAfter), sched.Is(schedule.KindAt)
	if late && !fixedDelay && !fixedDates {
		validFrom, err := firstValidDue(r, id, st, now)
		if err != nil {
			return nil, err
		}
		if dueSetByWrongClock := due < validFrom; dueSetByWrongClock {
			skipAheadTo(fire, sched, due, validFrom)
			return fire, nil
		}
	}
	editedSinceDue := sched.HasFormer()
	runsAsScheduled := !editedSinceDue && (!late || fixedDates)
	switch {
	case fixedDelay: // no next due time: the end of the execution sets it
		at, err := firstWithoutRecord(r, id, st, due) // after a clock was set back, an earlier run may occupy due
		if err != nil {
			return nil, err
		}
		fire.Runs = []*raftfsm.Run{{Due: at, StartAt: at}}
	case runsAsScheduled:
		fireOnTime(fire, id, sched, due)
	default: // missed, or edited since: decide for each due time up to now
		recorded, err := dueTimesWithRecord(r, sched, id, st, due, now)
		if err != nil {
			return nil, err
		}
		catchUp(fire, sched, job.Definition, st, recorded, now)
	}
	return fire, nil
}

// skipAheadTo makes a Fire move a job from due to its first due time at or after target. The due times
// between get no run and no record. Executions that exist for them stay.
func skipAheadTo(fire *raftfsm.Fire, sched *schedule.Schedule, due, target int64) {
	fire.NextDue = nextAtOrAfter(sched, target)
	keepExistingExecutions(fire, due)
}

// emptyFire returns a Fire command without runs or a next due time. It has the values that the
// planner has read, so that the state machine refuses it if the job has changed since.
func emptyFire(id string, job *store.Job, st *store.Schedule) *raftfsm.Fire {
	return &raftfsm.Fire{Job: id, Generation: job.Generation, Version: job.Version, ExpectDue: st.NextDue, BaseWithdrawn: st.Withdrawn}
}

// fireOnTime makes a Fire run one due time and move the schedule to the next. The job's jitter (Offset)
// delays the start, but never as far as that next due time.
func fireOnTime(fire *raftfsm.Fire, job string, sched *schedule.Schedule, due int64) {
	at := time.Unix(0, due)
	next, ok := sched.Next(at)
	if ok {
		fire.NextDue = next.UnixNano()
	}
	start := due + int64(sched.Offset(job, at, next))
	fire.Runs = []*raftfsm.Run{{Due: due, StartAt: start}}
}

// recordedDueTimes are due times of a job that have a record although its schedule has not reached them.
type recordedDueTimes map[int64]recordKind

// recordKind says whether a due time has a record, and whether it may still run.
type recordKind uint8

const (
	noRecord      recordKind = iota
	wronglyMissed            // a fast clock has recorded it as missed, so it may still run
	mustNotRunAgain
)

// firedAheadMax is how far after a job's next due time its records may lie. An edit sets the schedule
// back to the time of the edit. Executions that were fired ahead of that, and have begun, stay.
const firedAheadMax = int64(5 * time.Second)

// dueTimesFiredAhead returns the due times from first on that already have a record, so that they
// are not recorded as missed, too. That happens when an edit moves the schedule back to first, but
// executions that were committed ahead of their due time have begun.
func dueTimesFiredAhead(r *store.Reader, job string, st *store.Schedule, first int64) (recordedDueTimes, error) {
	if st.LastDue < first { // no record is that late; saves a scan for each job after an outage
		return nil, nil
	}
	var out recordedDueTimes
	err := r.Executions(job, store.KeyFloor(first), func(key string, x *store.Execution) (bool, error) {
		if x.Due > first+firedAheadMax { // nothing is committed that far ahead
			return false, nil
		}
		if isScheduled(key, x, st.Generation) {
			if out == nil {
				out = recordedDueTimes{}
			}
			out[x.Due] = mustNotRunAgain
		}
		return true, nil
	})
	return out, err
}

// countDue returns how many due times a schedule has from first up to and including until, and the
// last of them. It stops counting at limit; then more is true.
func countDue(sched *schedule.Schedule, first, until int64, limit uint64) (count uint64, last int64, more bool) {
	for due := first; due <= until; {
		if count == limit {
			return count, last, true
		}
		count, last = count+1, due
		t, ok := sched.Next(time.Unix(0, due))
		if !ok {
			break
		}
		due = t.UnixNano()
	}
	return count, last, false
}

// scheduleError means that a job's schedule cannot be read. Only a new Put fixes that.
type scheduleError struct {
	text string
	err  error
}

func (e *scheduleError) Error() string { return fmt.Sprintf("schedule %.200q: %v", e.text, e.err) }
func (e *scheduleError) Unwrap() error { return e.err }
