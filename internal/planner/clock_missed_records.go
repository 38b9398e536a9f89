package planner

import (
	"slices"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// correctionsPerFireMax limits how many records one Fire corrects.
const correctionsPerFireMax = 500

// correctMissedRecords returns the commands that take due times after rewindTo out of the job's records of
// missed runs: a fast clock has recorded them before they came. The commands are Fires that run nothing,
// and leave the job due at nextDue.
func (c *jobCorrector) correctMissedRecords(rewindTo, nextDue int64) (out []*raftfsm.Command) {
	hasFutureRecords := c.st.LastDue > rewindTo
	if !hasFutureRecords {
		return nil
	}
	corrections, err := c.recordCorrections(rewindTo)
	if err != nil {
		return nil // the records stay; planning reports a job that it cannot read
	}
	for part := range slices.Chunk(corrections, correctionsPerFireMax) {
		fire := emptyFire(c.id, c.job, c.st)
		fire.ExpectDue = nextDue
		fire.NextDue = nextDue
		fire.Spans = part
		out = append(out, c.command(fire))
	}
	return out
}

// recordCorrections returns a replacement for each record that calls a due time after rewindTo missed. With
// the clock set back to 12:30, "missed 11:00 to 14:00" is cut to end at 12:00, and "missed 13:00" is deleted.
func (c *jobCorrector) recordCorrections(rewindTo int64) (replacements []*raftfsm.Span, err error) {
	var wrongRecords []int64         // the first due time of each
	hasOwnRecord := map[int64]bool{} // due times that a range around them must not count
	err = scheduledRecords(c.r, c.id, c.st.Generation, minTime, func(x *store.Execution) (more bool) {
		if last := max(x.Due, x.RangeTo); last > rewindTo && wasPassedOver(x) {
			wrongRecords = append(wrongRecords, x.Due)
		} else {
			hasOwnRecord[x.Due] = x.RangeTo == 0 // not a range
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	for _, first := range wrongRecords {
		remainder := &raftfsm.Span{From: first} // an empty span deletes the record
		if first <= rewindTo {
			remainder = spanOfDueTimes(c.scheduleOfRecord(first), first, rewindTo, hasOwnRecord)
		}
		replacements = append(replacements, remainder)
	}
	return replacements, nil
}

// spanOfDueTimes returns the range and number of the due times from first up to until. It always counts
// first, and leaves out the later ones that are in except.
func spanOfDueTimes(sched *schedule.Schedule, first, until int64, except map[int64]bool) *raftfsm.Span {
	span := &raftfsm.Span{From: first, To: first}
	for due := first; due != 0 && due <= until; due = nextAfter(sched, due) {
		if span.Count == recountMax { // too many to count: More marks Count as a lower bound
			span.More = true
			span.To = until
			break
		}
		if due == first || !except[due] {
			span.Count++
			span.To = due
		}
	}
	return span
}

// scheduleOfRecord returns the schedule that the job had when it missed the due times in the record at due.
// If that cannot be read any more, it returns the current schedule.
func (c *jobCorrector) scheduleOfRecord(due int64) *schedule.Schedule {
	x, err := readExecution(c.r, c.id, store.ScheduledKey(due, c.st.Generation))
	if err != nil || x == nil || x.Group != "" { // the record of a group has its job's version
		return c.sched
	}
	version := x.Version
	if x.Reason == store.Reason_REASON_EDIT {
		version-- // an edit records the due times of the version that it replaces
	}
	v, err := c.r.Version(c.id, version)
	if err != nil || v.GetDefinition().GetSchedule() == "" {
		return c.sched
	}
	sched, err := c.schedules.Get(v.Definition.Schedule, c.id)
	if err != nil {
		return c.sched
	}
	return sched
}

const missedNote = "recorded as missed while the clock ran ahead"

// clockBackfillID is fixed, so that the planner can look up whether it has backfilled a due time.
const clockBackfillID = "clock"

// backfillWronglyMissed returns a Backfill command for the due times in fire that are wrongly recorded as
// missed, or nil if there are none.
//
// For example, a clock jumps from 12:00 to 15:00, so 13:00 is recorded as missed, and then the clock is
// corrected. At the real 13:00, the usual command to run a job (fire) skips that time, because it has a
// record. A Backfill runs it anyway.
func backfillWronglyMissed(r *store.Reader, def *store.Definition, st *store.Schedule, fire *raftfsm.Fire, now int64) (*raftfsm.Command, error) {
	if def.EveryNode {
		return nil, nil // needsBackfill cannot find per-node executions, so the backfill would repeat endlessly
	}
	if fire.Group != "" {
		return nil, nil // a Backfill has no group, and correctMissedRecords removes the record
	}
	if def.FixedDelay > 0 {
		return nil, nil // such a job avoids the record by moving its due time; see firstWithoutRecord
	}
	// A backfill's runs may start from Command.Now on. Use the latest start time, so that none is early.
	startAt := now
	var due []int64
	for _, run := range fire.Runs {
		needed, err := needsBackfill(r, st, fire, run.Due)
		if err != nil {
			return nil, err
		}
		if needed {
			due = append(due, run.Due)
			startAt = max(startAt, run.StartAt)
		}
	}
	if len(due) == 0 {
		return nil, nil
	}
	body := &raftfsm.Backfill{Job: fire.Job, Id: clockBackfillID, Due: due}
	return &raftfsm.Command{Now: startAt, Actor: plannerActor, Note: missedNote, Body: &raftfsm.Command_Backfill{Backfill: body}}, nil
}

// needsBackfill reports whether a due time that fire is to run is on record as passed over (for example,
// missed), and the planner has not backfilled it yet.
func needsBackfill(r *store.Reader, st *store.Schedule, fire *raftfsm.Fire, due int64) (bool, error) {
	if due > st.LastDue { // later than the newest record
		return false, nil
	}
	x, err := r.Execution(fire.Job, store.ScheduledKey(due, fire.Generation))
	if err != nil || x == nil || !wasPassedOver(x) {
		return false, err
	}
	backfilled, err := r.Execution(fire.Job, store.ExecutionKey(due, store.Origin_ORIGIN_BACKFILL, clockBackfillID))
	return backfilled == nil, err
}

// queueBackfill queues a command that runs due times which a clock that ran ahead has recorded as missed.
// watchClock commits it. If the queue is full, the planner makes the command again later.
func (c *clock) queueBackfill(cmd *raftfsm.Command) {
	select {
	case c.backfills <- cmd:
	default:
	}
}
