package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// What a new schedule does not run is recorded as owed work, which the findings report and an operator can dismiss. These
// records take no further due times, because no schedule could list them together.

// recordLeftOut records what the new schedule of a series does not run. c may be nil.
func (e *entry) recordLeftOut(s series, c *command.LeftOut) error {
	if c.GetStart() != never {
		if err := e.recordStart(s, c.Start); err != nil {
			return err
		}
	}
	if !c.GetAllRuns() {
		return nil
	}
	return e.recordLackOfRuns(s)
}

// recordStart records the first due time of a new schedule, unless that has a record.
func (e *entry) recordStart(s series, start int64) error {
	pause, err := e.groupPause(s.job, s.group)
	if err != nil {
		return err
	}
	span := &command.Span{From: start, To: start, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_EDIT}
	if pause != nil || s.job.state.Paused {
		span.Status = store.Status_STATUS_SKIPPED
		span.Reason = store.Reason_REASON_PAUSED
	}
	obligation := owed
	if e.isHoliday(pause) && pause.At <= start {
		obligation = excused
	}
	err = e.recordNewRange(s, span, obligation)
	s.closeRangeAt(start)
	return err
}

// takeOverStart lets a new schedule run its first due time, if an edit of the group's removed schedule has left that out.
// Nothing is owed for a removed schedule, and the record would take the place of the run.
func (e *entry) takeOverStart(s series, start int64) error {
	if start == never || start != s.record.LeftAfter || !e.follows(newScheduleTakesOverStart) {
		return nil
	}
	x, err := e.tx.Execution(s.job.id, s.keyOf(start))
	if err != nil || x.GetReason() != store.Reason_REASON_EDIT || x.RangeCount != 1 {
		return err
	}
	s.record.LeftAfter--
	return e.removeRecord(s.job, ledgerRecord{s.keyOf(start), x})
}

// recordLackOfRuns records that MaxRuns leaves a new schedule without any run. The record is for no due time, so it takes
// a free moment just before the edit.
func (e *entry) recordLackOfRuns(s series) error {
	at := e.now
	for isTaken := true; isTaken; {
		at--
		other, err := e.tx.Execution(s.job.id, s.keyOf(at))
		if err != nil {
			return err
		}
		isTaken = other != nil
	}
	x := &store.Execution{
		Generation: s.job.generation(), Version: s.job.version(), Group: s.group, Due: at, RangeTo: at, RangeCount: 1,
		Status: store.Status_STATUS_DROPPED, Reason: store.Reason_REASON_MAX_RUNS, CreatedAt: e.now, EndedAt: e.now,
		Obligation: owed, RunsBefore: s.state.Runs,
	}
	s.closeRangeAt(at)
	if err := e.insertRange(s.job, s.keyOf(at), x); err != nil {
		return err
	}
	e.reportRunsNotMade(s.job, s.keyOf(at), x, 1)
	return nil
}

// closeRangeAt notes that a series has a record for a time, and that the next range needs a record of its own.
func (s series) closeRangeAt(due int64) {
	s.state.LastDue = max(s.state.LastDue, due)
	s.state.LastRange = ""
}
