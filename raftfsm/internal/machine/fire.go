package machine

import (
	"cmp"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// fire carries out the planner's command for the due times of a series. It creates executions for those that
// should run (c.Runs), records those that do not (c.Spans), and sets the next due time in the same step.
// It refuses a command that was made from an older state of the job. It answers BUSY if it cannot decide
// yet, for example because the job is running but may be free by the due time. The planner then tries
// again.
func (e *entry) fire(c *command.Fire) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	s, err := e.loadSeries(job, c.Group)
	if err != nil {
		return nil, err
	}
	if res, err := e.refuseFire(s, c); res != nil || err != nil {
		return res, err
	}
	s.leavePause(c.PausedThrough)
	if err := e.noteFirstSkipped(s); err != nil {
		return nil, err
	}
	if err := e.clearNextDue(s); err != nil {
		return nil, err
	}
	if err := e.recordRangesNotRun(s, c); err != nil {
		return nil, err
	}
	reachedMaxRuns, err := e.fireRuns(s, c)
	if err != nil {
		return nil, err
	}
	if err := e.advanceSchedule(s, c, reachedMaxRuns); err != nil {
		return nil, err
	}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveAndReleaseJob(job)
}

// refuseFire returns the answer to a Fire that cannot be applied now, and otherwise nil.
func (e *entry) refuseFire(s series, c *command.Fire) (*command.Result, error) {
	switch {
	case e.isStaleFire(s, c):
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	case !s.isOfGroup():
		if early, err := e.tooEarly(s.job, c); err != nil || early {
			return &command.Result{Code: command.Code_CODE_BUSY}, err
		}
	case len(c.Runs) > 0:
		if stopped, err := e.isStopped(s); err != nil || stopped || s.record.PausedThrough != never {
			return &command.Result{Code: command.Code_CODE_STALE}, err
		}
	}
	return nil, nil
}

// isStaleFire reports whether a Fire, the planner's command for a job's due times, must be refused. That
// is so if the job has changed since the planner read it, is paused, or has no next due time. A job
// without one still accepts a Fire that only gives it one, after the clock was set back.
func (e *entry) isStaleFire(s series, c *command.Fire) bool {
	if !s.exists() || s.state.Generation != c.Generation || s.version() != c.Version {
		return true
	}
	executionDeletedSince := s.state.Withdrawn != c.BaseWithdrawn // counts runs deleted before they started
	if s.state.Paused || s.state.NextDue != c.ExpectDue || executionDeletedSince {
		return true
	}
	hasNoDueTime := s.state.NextDue == 0
	return hasNoDueTime && !e.restoresDueAfterClockSetBack(s, c)
}

// recordRangesNotRun writes to the job's history which due times a Fire command does not run, for example
// because they were missed. Each span is a range of such due times, which share one record. After the clock
// was set back, a span may instead shorten or remove a record that calls future due times missed.
func (e *entry) recordRangesNotRun(s series, c *command.Fire) error {
	if len(c.Spans) > 0 && !s.isOfGroup() { // they omit due times that have an execution, so keep those from being deleted
		if err := e.dropRecallsOfDueExecutions(s.job); err != nil {
			return err
		}
	}
	for _, span := range c.Spans {
		if e.isClockCorrection(span) {
			if err := e.correctMissed(s, span); err != nil {
				return err
			}
			continue
		}
		if hasRunBeforeSpan(s.state.LastDue, span, c.Runs) {
			s.state.LastRange = "" // begin a new record instead of extending the last one
		}
		if err := e.recordRange(s, span); err != nil {
			return err
		}
	}
	return nil
}

// isClockCorrection reports whether a range of due times corrects an earlier record after the clock was
// set back. The planner marks such a range by giving it no status.
func (e *entry) isClockCorrection(span *command.Span) bool {
	return span.Status == store.Status_STATUS_UNSPECIFIED && e.follows(spanCorrectsMissed)
}

// restoresDueAfterClockSetBack reports whether a fire runs nothing, and gives a due time to a job that has
// none. That is how the planner corrects a schedule after the clock was set back.
func (e *entry) restoresDueAfterClockSetBack(s series, c *command.Fire) bool {
	return e.follows(fireRestoresDueTime) && c.NextDue != 0 && len(c.Runs) == 0 &&
		(s.fixedDelay() == 0 || s.state.Active == 0) // else the end of the active run sets it
}

// hasRunBeforeSpan reports whether one of runs is due between last, the newest due time on record, and
// span, a range of due times that do not run. Such ranges can share a record if they follow each other.
// With a run between them they must not, or the record would cover a due time that did run.
func hasRunBeforeSpan(last int64, span *command.Span, runs []*command.Run) bool {
	for _, run := range runs {
		if run.Due > last && run.Due < span.From {
			return true
		}
	}
	return false
}

// advanceSchedule sets a job's next due time after a Fire command, or notes that none is left (Exhausted).
func (e *entry) advanceSchedule(s series, c *command.Fire, reachedMaxRuns bool) error {
	if s.fixedDelay() > 0 {
		return e.advanceFixedDelay(s, c, reachedMaxRuns)
	}
	next := c.NextDue
	if reachedMaxRuns {
		e.withholdDue(s.job, firstDueLeft(s.job, c))
		next = 0
	}
	if moreMissedTimes := c.CatchingUp && next != 0; moreMissedTimes {
		s.continueCatchUp(len(c.Runs))
	} else {
		s.endCatchUp()
	}
	s.state.Exhausted = next == 0
	return e.setNextDue(s, next)
}

// advanceFixedDelay is for a job that is due a fixed time after each run ends. If the Fire command has a
// run, the end of that run sets the next due time. A Fire without runs moves the job to c.NextDue, for
// example after a clock was set back.
func (e *entry) advanceFixedDelay(s series, c *command.Fire, reachedMaxRuns bool) error {
	if reachedMaxRuns {
		s.state.Exhausted = true
		return e.clearNextDue(s)
	}
	if len(c.Runs) > 0 { // the delay begins when the run ends
		return nil
	}
	if !e.follows(fireMovesFixedDelay) {
		return nil
	}
	return e.makeDueAgain(s, c.NextDue)
}

// tooEarly reports whether a Fire cannot be decided yet, so that the planner has to send it again later.
// That happens in two cases:
//
//   - The Fire was sent ahead of its due time, and the job is busy. Whether the runs overlap is not known.
//   - The due time already has an execution, and an edit or pause has asked its node to give it back (a
//     recall). The node has not yet answered whether the attempt had started.
func (e *entry) tooEarly(job *jobState, c *command.Fire) (bool, error) {
	if job.state.Active == 0 {
		return false, nil
	}
	for _, run := range c.Runs {
		if run.Due > e.now && job.definition().Overlap != store.Overlap_OVERLAP_ALLOW_ALL {
			return true, nil // by the due time, the job may be free
		}
		recalled, err := e.isBeingRecalled(job, run.Due)
		if err != nil || recalled {
			return recalled, err
		}
	}
	return false, nil
}

// editWindow is how long after an edit a due time may be that was fired before the edit. A fire is at
// most a second ahead, but clocks may differ.
const editWindow = minute

// dueNearLastEdit reports whether a due time is so close to the last edit that it may have been fired
// under the earlier version. The planner fires ahead of time.
func dueNearLastEdit(job *jobState, due int64) bool {
	return job.version() > 1 && due-job.record.UpdatedAt <= editWindow
}

// firedBeforeEveryNodeChanged reports whether a due time has executions from before an edit that turned
// Placement.EveryNode on or off. It must not run again then. A plain lookup misses them, because the key
// differs: base alone, or base with a node's name for EveryNode.
func (e *entry) firedBeforeEveryNodeChanged(s series, base string, due int64) (found bool, err error) {
	job := s.job
	if s.isOfGroup() || !dueNearLastEdit(job, due) {
		return false, nil // it cannot have been fired ahead of an edit
	}
	return e.hasRecord(job, base, func(exec string, _ *store.Execution) bool {
		wasPerNode := exec != base
		return wasPerNode != job.definition().EveryNode
	})
}

// hasRecord reports whether any record of one due time matches. Its key is dueKey or, for a job that runs
// on every node, dueKey followed by a node's name.
func (e *entry) hasRecord(job *jobState, dueKey string, matches func(exec string, x *store.Execution) bool) (found bool, err error) {
	err = e.tx.Executions(job.id, dueKey, func(exec string, x *store.Execution) (more bool, _ error) {
		if !strings.HasPrefix(exec, dueKey) {
			return false, nil // keys are sorted, so no later one has the prefix
		}
		if withoutNode := store.KeyOccurrence(exec); withoutNode != dueKey {
			return true, nil // an unrelated key that only begins alike
		}
		found = matches(exec, x)
		return !found, nil
	})
	return found, err
}

// isBeingRecalled reports whether a node was asked to give back the execution for a due time, and has not
// answered yet. Nodes get executions shortly before they are due, so an edit or pause has to ask for them
// back (a recall). Only the node knows whether it has started, so the due time cannot fire again
// meanwhile.
func (e *entry) isBeingRecalled(job *jobState, due int64) (bool, error) {
	base := store.ScheduledKey(due, job.generation())
	if mayHaveRecordPerNode(job, due) {
		return e.hasRecord(job, base, func(_ string, x *store.Execution) bool {
			return isUnfinished(x) && wasRecalled(x) // some nodes may be done while others run
		})
	}
	x, err := e.tx.Execution(job.id, base)
	return wasRecalled(x), err // even if it has ended, because stored logs rely on that; the planner leaves such a run out
}

// mayHaveRecordPerNode reports whether a due time may have one execution for each node: the job runs on
// every node, or may have done so before a recent edit.
func mayHaveRecordPerNode(job *jobState, due int64) bool {
	return job.definition().EveryNode || dueNearLastEdit(job, due)
}

// fireRuns creates the executions of due times, until the series reaches MaxRuns. reachedMaxRuns reports
// whether that has ended it.
func (e *entry) fireRuns(s series, c *command.Fire) (reachedMaxRuns bool, err error) {
	for _, run := range c.Runs {
		if s.reachedMaxRuns() {
			break
		}
		if err := e.fireRun(s, c, run); err != nil {
			return false, err
		}
	}
	return s.endsAtMaxRuns(), nil
}

// periodOf returns how long after the last run of a Fire its job is due again, -1 if it is not.
func periodOf(s series, c *command.Fire) int64 {
	if delay := s.fixedDelay(); delay > 0 {
		return delay
	}
	if c.NextDue == 0 {
		return -1
	}
	return c.NextDue - c.Runs[len(c.Runs)-1].Due
}

// fireRun creates the execution of one due time, unless that has a record already or a user has asked
// to skip it.
func (e *entry) fireRun(s series, c *command.Fire, run *command.Run) error {
	key := s.keyOf(run.Due)
	if run.Due > s.state.LastDue { // it cannot have a record, so the store need not look for one
		if err := e.tx.assumeNoExecution(s.job.id, key); err != nil {
			return err
		}
		s.state.LastDue = run.Due
	}
	if fired, err := e.firedBeforeEveryNodeChanged(s, key, run.Due); err != nil || fired {
		return err
	}
	if run.Due == s.state.SkipDue {
		return e.recordSkipped(s.job, key, run)
	}
	lane := e.laneOf(s.job.definition(), periodOf(s, c))
	newExecution := func() *store.Execution {
		x := &store.Execution{Generation: s.job.generation(), Group: s.group, Due: run.Due, ReadyAt: jitterWithinExpiry(s.job.definition(), run), Lane: lane}
		x.Obligation = e.obligationOfRun(s)
		x.HeadStart = s.record.GetWaitedInVain()
		x.NotAhead = mayPassStarved(s.job, x) // a node does not start its attempts on standby by rank
		if c.Queue {
			x.HasOverlap = true
			x.Overlap = store.Overlap_OVERLAP_QUEUE
		}
		return x
	}
	keys, _, err := e.createExecutions(s.job, key, newExecution, noPayload)
	if err != nil {
		return err
	}
	if len(keys) == 0 { // the job runs on every node, and no node can run it
		return e.recordNotRun(s.job, key, newExecution(), store.Status_STATUS_MISSED, store.Reason_REASON_NODE)
	}
	return nil
}

// recordRange records a range of due times that do not run. It extends the newest range if it
// can, so that a long outage or pause does not fill the ledger.
func (e *entry) recordRange(s series, c *command.Span) error {
	if c.Count == 0 {
		return nil
	}
	defer func() { s.state.LastDue = max(s.state.LastDue, c.To) }()
	holiday, err := e.holidayOf(s, c)
	if err != nil {
		return err
	}
	obligation, err := e.obligationOfRange(s, holiday)
	if err != nil {
		return err
	}
	if s.state.SkipDue != never && c.From == s.state.SkipDue && e.follows(dueTimesHaveObligations) { // no repair may run it
		if err := e.recordSkipped(s.job, s.keyOf(c.From), &command.Run{Due: c.From}); err != nil {
			return err
		}
		s.state.LastRange = ""
	}
	if s.state.LastRange != "" { // the key of the newest record of a range
		x, err := e.tx.Execution(s.job.id, s.state.LastRange)
		if err != nil {
			return err
		}
		sameKind := x != nil && !x.Dismissed && x.Status == c.Status && x.Reason == c.Reason && x.Obligation == obligation &&
			x.Generation == s.job.state.Generation && !e.beganAfter(holiday, x)
		if sameKind && x.RangeTo == s.state.LastDue && c.From > x.RangeTo { // nothing was due in between
			x.RangeTo = c.To
			x.RangeCount += c.Count
			x.RangeMore = x.RangeMore || c.More // the count is only a lower bound
			x.EndedAt = e.now
			if err := e.noteTimings(s, x); err != nil {
				return err
			}
			e.reportRunsNotMade(s.job, s.state.LastRange, x, c.Count)
			return e.tx.PutExecution(s.job.id, s.state.LastRange, x)
		}
	}
	return e.recordNewRange(s, c, obligation)
}

// recordNewRange writes one new record for a range of due times that do not run. Its key is made from the
// start of the range.
func (e *entry) recordNewRange(s series, c *command.Span, obligation store.Obligation) error {
	exec, from, count, err := e.findFreeRangeKey(s, c)
	if err != nil || count == 0 {
		return err
	}
	x := &store.Execution{
		Generation: s.job.state.Generation, Version: s.job.version(), Group: s.group, Due: from,
		Status: c.Status, Reason: c.Reason, CreatedAt: e.now, EndedAt: e.now,
		RangeTo: c.To, RangeCount: count, RangeMore: c.More, Obligation: obligation,
	}
	s.state.LastRange = exec
	if err := cmp.Or(e.noteTimings(s, x), e.insertRange(s.job, exec, x)); err != nil {
		return err
	}
	e.reportRunsNotMade(s.job, exec, x, count)
	return nil
}

// insertRange adds the record of a range to the ledger, where retention finds it.
func (e *entry) insertRange(job *jobState, exec string, x *store.Execution) error {
	job.countNewRecord()
	if !isOwed(x) {
		job.revisitInRetention(exec) // retention's scan may have passed this key already
	} else if err := e.indexOwed(job, exec, x, e.now); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// findFreeRangeKey finds an unused ledger key for the one record that covers c, a range of due times that
// do not run. The key is made from the range's start. If it is taken, one due time counts as recorded
// already, and the range shrinks by one. from and count describe the rest; count is 0 if nothing is left.
//
// The state machine cannot compute the next due time, so the rest starts a nanosecond later. An earlier
// range may have moved to that key in the same way, so the step repeats.
func (e *entry) findFreeRangeKey(s series, c *command.Span) (exec string, from int64, count uint64, err error) {
	for from, count = c.From, c.Count; count > 0; from, count = from+1, count-1 {
		exec = s.keyOf(from)
		if taken, err := e.tx.Execution(s.job.id, exec); err != nil || taken == nil {
			return exec, from, count, err
		}
	}
	return "", 0, 0, nil
}

// While a clock runs ahead, due times that are still to come are recorded as missed. When it is
// set back, they are due again, and these records must be removed. The planner names the records
// in a Fire, by spans that have no status.

// correctMissed shortens a record of missed due times after a clock that ran ahead was set back,
// because some of them are still to come. The record begins at c.From. It then ends at c.To, or is
// removed if c has no due times. An execution that ran keeps its record.
func (e *entry) correctMissed(s series, c *command.Span) error {
	exec := s.keyOf(c.From)
	x, err := e.tx.Execution(s.job.id, exec)
	if err != nil || x == nil || !neverRan(x.Status) {
		return err
	}
	if s.state.LastRange == exec {
		s.state.LastRange = "" // the next range begins a record of its own
	}
	if c.Count == 0 {
		return e.removeRecord(s.job, ledgerRecord{exec, x})
	}
	x.RangeTo = c.To
	x.RangeCount = c.Count
	x.RangeMore = c.More // the count is only a lower bound
	x.EndedAt = e.now
	return e.tx.PutExecution(s.job.id, exec, x)
}

// neverRan reports whether a status is one of due times that did not run.
func neverRan(s store.Status) bool {
	return s == store.Status_STATUS_MISSED || s == store.Status_STATUS_SKIPPED || s == store.Status_STATUS_DROPPED
}
