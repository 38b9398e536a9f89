package planner

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// misfireAfter is by how much an outage must delay a start, so that it counts as missed.
	misfireAfter = int64(time.Second)
)

// planFire decides what happens at a job's next due time, and returns that as a Fire command. After an
// outage the misfire policy decides; otherwise the execution starts. If the time-zone data has changed, the
// schedule moves and nothing runs.
//
// The Fire is nil if the job is not due any more, or is put aside until later: the clock is
// not set, the job is busy, the nodes are full, or another command has to be committed first.
func (p *Planner) planFire(r *store.Reader, e task, t present) (*raftfsm.Fire, error) {
	if isGroupTick(e.DueEntry) {
		return p.planGroupFire(r, e, t)
	}
	st, err := r.Schedule(e.Job)
	if err != nil || st == nil || st.Paused || st.NextDue != e.At { // another due time has its own entry
		return nil, err
	}
	job, err := r.Job(e.Job)
	if err != nil || job == nil || job.Deleted {
		return nil, err
	}
	due := st.NextDue
	now := t.now
	if from := due - int64(p.cfg.LookAhead); from > now { // the clock was set back
		p.agenda.revisitAt(e, from)
		return nil, nil
	}
	if p.awaitsClock(r, e, now) {
		return nil, nil
	}
	busy := st.Active > 0 && job.Definition.Overlap != store.Overlap_OVERLAP_ALLOW_ALL
	skipRequested := due == st.SkipDue        // a caller has asked to skip this run
	if due > now && (busy || skipRequested) { // either may still change, so decide at the due time
		p.agenda.revisitAt(e, due)
		return nil, nil
	}
	fire, err := p.fireBySchedule(r, e, job, st, t.afterReturn(st).afterPause(st, job.Definition, due))
	if err == nil && p.crowd.isSurplus(e, job.Definition, fire, now) {
		p.agenda.planAgain(e, due)
		return nil, nil
	}
	p.payloads.add(e.Job, job)
	return fire, err
}

// awaitsClock reports whether the machine has not learned the time since it booted, and puts the task aside if so.
func (p *Planner) awaitsClock(r *store.Reader, e task, now int64) bool {
	p.clock.noteReading(now) // to notice if the clock is set back from this reading
	unset := p.detectUnsetClock(r, now)
	if unset {
		p.agenda.revisitAt(e, now+sleepMax)
	}
	return unset
}

// fireBySchedule returns the Fire for a job whose next due time can be committed now. It returns nil if the
// job has to wait for a backfill, which runs due times that a fast clock has wrongly recorded as missed.
func (p *Planner) fireBySchedule(r *store.Reader, e task, job *store.Job, st *store.Schedule, t present) (*raftfsm.Fire, error) {
	id := store.SeriesID(e.Job, e.Exec)
	def := job.Definition
	due := st.NextDue
	now := t.now
	sched, err := scheduleAcrossEdits(r, p.cfg.Schedules, id, StoredJob{Job: job, State: st}, now)
	if err != nil {
		if _, invalid := p.cfg.Schedules.Get(def.Schedule, id); invalid != nil {
			return nil, &scheduleError{def.Schedule, invalid}
		}
		return nil, err // the store cannot read a former version now
	}
	fixedDelay := sched.Is(schedule.KindAfter) // can be due at any time
	if !fixedDelay && !sched.Due(time.Unix(0, due)) {
		// Only new time-zone data takes a stored due time out of a schedule.
		return zoneCorrectionWhenDue(r, sched, id, job, st, now), nil
	}
	fire, err := newFire(r, id, job, st, sched, t)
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
	return fire, omitRunEndedDuringRecall(r, fire, st)
}

// omitRunEndedDuringRecall takes a Fire's only run out if its execution exists, and has ended while an edit or
// pause was asking it back from its node (a recall). The state machine may still wait for that node's answer,
// and refuse the Fire for as long as the job has any active execution.
func omitRunEndedDuringRecall(r *store.Reader, fire *raftfsm.Fire, st *store.Schedule) error {
	if st.Active == 0 || len(fire.Runs) != 1 || fire.Runs[0].Due > st.LastDue { // no record is later than LastDue
		return nil
	}
	x, err := r.Execution(fire.Job, store.ScheduledKey(fire.Runs[0].Due, st.Generation))
	if x.GetRecallAt() != 0 && x.Status != store.Status_STATUS_PENDING {
		fire.Runs = nil
	}
	return err
}

// newFire returns the Fire command for a job's next due time. If that has passed, the Fire also covers the
// later ones up to now.
func newFire(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, t present) (fire *raftfsm.Fire, err error) {
	fire = emptyFire(id, job, st)
	if fire.Queue, err = queuesRuns(r, id, job.Definition, st, t); err != nil {
		return nil, err
	}
	// Both run however late they are.
	fixedDelay := sched.Is(schedule.KindAfter)
	fixedDates := sched.Is(schedule.KindAt)
	editedWhileOverdue := sched.HasFormer()
	switch {
	case fixedDelay:
		err = fireAfterDelay(r, fire, st)
	case isLate(st, t.now) && !fixedDates:
		err = fireLate(r, fire, sched, job.Definition, st, t)
	case editedWhileOverdue: // the edit may have removed the due time
		err = firePassedDueTimes(r, fire, sched, job.Definition, st, t)
	default:
		fireOnTime(fire, sched, st.NextDue)
	}
	if err != nil {
		return nil, err
	}
	if err := skipBackfilled(r, fire, t); err != nil {
		return nil, err
	}
	spreadMissedRuns(fire, job.Definition, t)
	if overlapOf(fire, job.Definition) == store.Overlap_OVERLAP_QUEUE {
		keepInOrder(fire.Runs)
	}
	return fire, avoidOtherZones(r, fire, sched, st)
}

// fireAfterDelay makes a Fire run a job whose fixed delay is over. It sets no next due time: the end of the
// run does that.
func fireAfterDelay(r *store.Reader, fire *raftfsm.Fire, st *store.Schedule) error {
	at, err := firstWithoutRecord(r, seriesOf(fire), st, st.NextDue) // after a clock was set back, an earlier run may have that time
	fire.Runs = []*raftfsm.Run{{Due: at, StartAt: at}}
	return err
}

// fireLate makes a Fire catch up on a job's missed due times. But if the job only seems late, because a wrong
// clock made it due in 1970 for example, the Fire just moves it ahead.
func fireLate(r *store.Reader, fire *raftfsm.Fire, sched *schedule.Schedule, def *store.Definition, st *store.Schedule, t present) error {
	if st.NextDue < st.LastDue && sched.PassedAtMove(st.NextDue) { // a move to another zone has set the job back, not a wrong clock
		return firePassedDueTimes(r, fire, sched, def, st, t)
	}
	validFrom, err := firstValidDue(r, seriesOf(fire), st, t.now)
	if err != nil {
		return err
	}
	if st.NextDue < validFrom {
		skipAheadTo(fire, sched, st.NextDue, validFrom)
		return nil
	}
	return firePassedDueTimes(r, fire, sched, def, st, t)
}

// firePassedDueTimes makes a Fire run, or record as missed, a job's due times up to now. It first looks up
// which have a record already, so that none runs twice.
func firePassedDueTimes(r *store.Reader, fire *raftfsm.Fire, sched *schedule.Schedule, def *store.Definition, st *store.Schedule, t present) error {
	recorded, err := dueTimesWithRecord(r, sched, seriesOf(fire), st, st.NextDue, t.now)
	if err == nil {
		catchUp(fire, sched, def, st, recorded.withoutOtherZones(sched), t)
	}
	return err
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
	name, group := store.SplitSeriesID(id)
	return &raftfsm.Fire{Job: name, Group: group, Generation: job.Generation, Version: job.Version, ExpectDue: st.NextDue, BaseWithdrawn: st.Withdrawn}
}

// fireOnTime makes a Fire run one due time and move the schedule to the next.
func fireOnTime(fire *raftfsm.Fire, sched *schedule.Schedule, due int64) {
	fire.NextDue = nextAfter(sched, due)
	fire.Runs = []*raftfsm.Run{{Due: due, StartAt: startOf(sched, seriesOf(fire), due, fire.NextDue)}}
}

// countDue returns how many due times a schedule has from first up to and including until, and the
// last of them. It stops counting at limit; then more is true.
func countDue(sched *schedule.Schedule, first, until int64, limit uint64) (count uint64, last int64, more bool) {
	for due := first; due <= until; {
		if count == limit {
			return count, last, true
		}
		count++
		last = due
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
