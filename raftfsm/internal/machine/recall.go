package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recallWithoutAnswer is the reason of a recall that a node does not answer if it keeps the attempt (Effects.Recalled).
const recallWithoutAnswer = store.Reason_REASON_PAUSED

// recallAhead takes back the executions that were prepared ahead of their start time, because an edit or
// pause has made them outdated. If one is on a node, the node is asked to give it back (a recall): only
// the node knows whether it has started.
func (e *entry) recallAhead(job *jobState) error {
	ahead, err := e.listAssignedOrAhead(job, e.needsRecallOrDeletion)
	if err != nil {
		return err
	}
	for _, one := range ahead {
		if one.x.Wait == onNode {
			err = e.recallFromNode(job, one.exec, one.x)
		} else {
			err = e.deleteUnstarted(job, one.exec, one.x, e.now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recallHeld asks nodes to give back the attempts that the job's pause holds, unless they have started. Such
// attempts are due, but a node may lack a free processor, or its clock may be behind. Most of them are running, so
// the recall is not stored, and a node that keeps an attempt does not answer. recallAhead handles the first attempts
// of scheduled runs.
func (e *entry) recallHeld(job *jobState) error {
	if !e.follows(pauseRecallsHeld) {
		return nil
	}
	return e.recallForPause(job, func(x *store.Execution) bool {
		isRepeated := x.Attempts > x.AttemptsBeforeRedrive+1
		return !isFreshRunDueAfter(x, never) && e.pauseHoldsAttempt(job, x, isRepeated)
	})
}

// recallForPause asks nodes for the attempts of a job that a pause holds, unless they were asked already.
func (e *entry) recallForPause(job *jobState, holds func(*store.Execution) bool) error {
	held, err := e.listAssigned(job, func(x *store.Execution) bool { return !wasRecalled(x) && holds(x) })
	for _, one := range held {
		e.eff.Recalled = append(e.eff.Recalled, assignedAttempt(job.id, one.exec, one.x, recallWithoutAnswer))
	}
	return err
}

// needsRecallOrDeletion reports whether an edit or pause of a job has to keep x from starting as planned.
// Executions are created ahead of their start time, so x may be outdated now. If so, the caller asks x's
// node to give it back (a recall), or deletes x if it has no node yet.
func (e *entry) needsRecallOrDeletion(x *store.Execution) bool {
	switch {
	case x.ReadyAt <= e.now && !isOnStandby(x), wasRecalled(x): // too late, or its node was asked already
		return false
	case x.Wait == onNode: // its node has the old definition
		return true
	case x.Wait == waitsInBuffer: // it is not active, and gets the newest definition when it starts
		return false
	default: // it waits for its start time, a concurrency key or a node
		return isFreshRunDueAfter(x, e.now)
	}
}

// recallFromNode asks the node of an attempt to give it back unless it has started. The node answers
// with a HandBack command.
func (e *entry) recallFromNode(job *jobState, exec string, x *store.Execution) error {
	x.RecallAt = e.now
	e.eff.Recalled = append(e.eff.Recalled, assignedAttempt(job.id, exec, x, store.Reason_REASON_EDIT))
	return e.tx.PutExecution(job.id, exec, x)
}

// recallUntilItCanStart asks a node for an attempt that was committed ahead, unless it was asked already.
func (e *entry) recallUntilItCanStart(job, exec string, x *store.Execution) error {
	if x.NotAhead {
		return nil
	}
	x.NotAhead = true
	e.eff.Recalled = append(e.eff.Recalled, assignedAttempt(job, exec, x, recallWithoutAnswer))
	return e.tx.PutExecution(job, exec, x)
}

// notRecalled is the RecallAt of an execution that no edit or pause has asked back from its node.
const notRecalled = 0

// wasRecalled reports whether the node of an execution was asked to give it back. x may be nil.
func wasRecalled(x *store.Execution) bool { return x.GetRecallAt() != notRecalled }

// clearRecall forgets that the node of an execution was asked to give it back. It returns when that was,
// or notRecalled.
func clearRecall(x *store.Execution) (recalledAt int64) {
	recalledAt = x.RecallAt
	x.RecallAt = notRecalled
	return recalledAt
}

// recalledBeforeDue reports whether x is a scheduled run that an edit or pause asked back from its node
// before it was due. Such a run is deleted if the node has not started it.
func recalledBeforeDue(x *store.Execution, recalledAt int64) bool {
	return recalledAt != notRecalled && isFreshRunDueAfter(x, recalledAt)
}

// awaitsDeletionByRecall reports whether an execution will be deleted if its node gives it back as asked.
func awaitsDeletionByRecall(x *store.Execution) bool { return recalledBeforeDue(x, x.RecallAt) }

// dropRecallsOfDueExecutions lets nodes keep the job's executions that were asked back (recalled), but
// are due by now. Call it before the schedule moves past now: a recalled run may be deleted, and
// nothing would then record its due time.
func (e *entry) dropRecallsOfDueExecutions(job *jobState) error {
	passed, err := e.listAssigned(job, func(x *store.Execution) bool { return wasRecalled(x) && x.Due <= e.now && !isOnStandby(x) })
	if err != nil {
		return err
	}
	for _, one := range passed {
		clearRecall(one.x)
		if err := e.tx.PutExecution(job.id, one.exec, one.x); err != nil {
			return err
		}
	}
	return nil
}

// isFreshRunDueAfter reports whether x is a scheduled run that is due after the time at, has neither failed
// nor been lost, and has at most one attempt (an assignment counts as one). Only such a run may be deleted
// unstarted, so that its due time is planned again.
func isFreshRunDueAfter(x *store.Execution, at int64) bool {
	return isOwnRun(x) && x.Attempts <= 1 && x.Failures+x.Losses == 0 && x.Due > at
}

// handBack handles an attempt that its node gives back. Either the node stops, or it was asked to return
// the attempt unstarted (a recall), because the job was edited or paused. The execution then ends, is
// deleted, or is assigned again.
func (e *entry) handBack(c *command.HandBack) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if res := checkToken(x, c.Token); res != nil {
		return res, nil
	}
	if c.Kept { // the recall came too late: the attempt has started, and the node keeps it
		x.RecallAt = notRecalled
		return &command.Result{}, e.tx.PutExecution(c.Job, c.Execution, x)
	}
	defer job.keepTurnOfStandby(x)()
	if err := e.stopWaiting(job, c.Execution, x); err != nil {
		return nil, err
	}
	if err := e.afterHandBack(job, c, x); err != nil {
		return nil, err
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveJob(job)
}

// afterHandBack ends, deletes or reassigns an execution whose node has given its attempt back unfinished.
// A node does that when it stops, or on a recall: an edit or pause of the job asks for an unstarted
// attempt back.
func (e *entry) afterHandBack(job *jobState, c *command.HandBack, x *store.Execution) error {
	recalledAt := clearRecall(x)
	if c.Started {
		e.discountInterrupted(job, x, c.StartedAt)
		x.Output = c.Output
		x.Truncated = c.Truncated
		if err := e.addLog(job, c.Execution, x, c.Log); err != nil {
			return err
		}
		addAttempt(x, &store.Attempt{
			Number: x.Attempts, Node: x.Node, Token: c.Token, Version: x.Version, Started: c.StartedAt, Ended: e.now,
			Status: store.Status_STATUS_CANCELED, Reason: store.Reason_REASON_SHUTDOWN, Error: c.Reason,
		})
	} else if err := e.uncountAttempt(job, x); err != nil {
		return err
	}
	switch {
	case job.deletedSince(x):
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case cancelRequested(x):
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, requestedCancelReason(x))
	case c.Started && job.definition().Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE:
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_LOST, store.Reason_REASON_SHUTDOWN)
	case wasReplacedOnNode(x):
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	case c.Started:
		return e.assignOrPostponeIfTooBig(job, c.Execution, x)
	default:
		return e.deleteOrReassign(job, c.Execution, x, recalledAt)
	}
}

// deleteOrReassign handles an execution that its node has given back unstarted: because an edit or pause
// asked for that at recalledAt, or else (notRecalled) because the node stops.
func (e *entry) deleteOrReassign(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	outdated := recalledBeforeDue(x, recalledAt) // the changed job may not call for this run
	nodeStops := recalledAt == notRecalled && !x.NotAhead
	plannerCreatesItAgain := nodeStops && isFreshRunDueAfter(x, e.now) && !boundToNode(x)
	if outdated || plannerCreatesItAgain {
		return e.deleteUnstarted(job, exec, x, recalledAt)
	}
	if isPast(e.deadlineOf(job, x), e.now) && e.follows(deadlineAppliesOnNode) {
		return e.endAtDeadline(job, exec, x)
	}
	if x.NotAhead && !isGrouped(x) && e.isEarlyFor(x.ReadyAt, e.now) {
		return e.giveWay(job, exec, x)
	}
	if e.m.limitingNodes[job.id] > 0 { // it has waited for memory, and stays ahead of the executions that came later
		job.requeuedAt = x.ReadyAt
		defer func() { job.requeuedAt = never }()
	}
	return e.assignOrPostponeIfTooBig(job, exec, x) // such as a trigger, a retry, or a run that is due
}

// deleteUnstarted undoes the creation of a scheduled run that was prepared ahead of its due time, and
// leaves no record. recalledAt is the time of the edit or pause that causes this, or notRecalled if the
// cause is that the run's node stops.
func (e *entry) deleteUnstarted(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if err := e.withdraw(job, exec, x); err != nil {
		return err
	}
	if err := e.unwatchExpiry(job, exec, x); err != nil {
		return err
	}
	if err := e.removeAwaits(job, exec, x); err != nil { // only a clock that ran ahead can have let it accept a signal
		return err
	}
	job.state.Runs-- // it no longer counts toward MaxRuns
	job.countRemovedRecord()
	job.state.Withdrawn++ // counts these deletions, so that commands planned before this one are refused
	if err := e.rewindSchedule(job, x, recalledAt); err != nil {
		return err
	}
	if job.state.NextDue != 0 {
		e.tellPlanner(job.ownSeries().nextTick(), job.definitionOrNil())
	}
	e.report(command.ExecutionWithdrawn, job.id, exec, x)
	// After a clock was set back, an execution that looks unstarted may have a checkpoint or logs.
	if err := e.removeAttachments(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.DeleteExecution(job.id, exec); err != nil {
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x)) // executions that waited for this one may start now
}

// rewindSchedule makes a job due again after its run x, which was created ahead of time, is deleted
// unstarted. For example, creating the run for 12:00 has moved an hourly job's NextDue to 13:00, and this
// moves it back to 12:00.
//
// If an edit or pause of the job deletes x, recalledAt is the time of that change. If x is deleted because
// its node stops, recalledAt is notRecalled.
func (e *entry) rewindSchedule(job *jobState, x *store.Execution, recalledAt int64) error {
	switch {
	case job.state.Paused: // a paused job keeps its next due time in PausedDue
		if job.state.PausedDue == never || x.Due < job.state.PausedDue {
			job.state.PausedDue = x.Due
		}
		return nil
	case job.definition().Schedule == "": // an edit has removed the schedule
		return nil
	case recalledAt != notRecalled: // the job was edited, or paused and resumed
		if job.state.NextDue != never { // that change has already set a new due time
			return nil
		}
		due, err := e.dueAfterRecall(job, x, recalledAt) // usually x.Due
		if err != nil {
			return err
		}
		return e.makeDueAgain(job.ownSeries(), due)
	case job.state.NextDue != never && job.state.NextDue < x.Due: // the schedule is already back before x
		return nil
	default:
		return e.makeDueAgain(job.ownSeries(), x.Due)
	}
}

// dueAfterRecall returns the due time that replaces the unstarted run x, which an edit or pause at
// recalledAt has deleted. Usually that is x's own. But a pause or a new schedule restarts a fixed delay:
// after an edit at 12:00 that sets the delay to 10 minutes, the job is due at 12:10. A shorter delay keeps x's time.
func (e *entry) dueAfterRecall(job *jobState, x *store.Execution, recalledAt int64) (int64, error) {
	delay := job.definition().FixedDelay
	if delay <= 0 {
		return x.Due, nil
	}
	if kept, err := e.editKeptSchedule(job, x); kept || err != nil {
		return x.Due, err
	}
	v, err := e.tx.Version(job.id, x.Version)
	if e.shortensDelay(v.GetDefinition().GetFixedDelay(), delay) && !isPast(job.definition().Until, x.Due) {
		return min(x.Due, recalledAt+delay), err
	}
	return recalledAt + delay, err
}

// makeDueAgain sets the next due time of a job whose schedule may have counted as ended.
func (e *entry) makeDueAgain(s series, due int64) error {
	s.state.Exhausted = false
	s.state.WithheldDue = never
	return e.setNextDue(s, due)
}

// editKeptSchedule reports whether the job was edited since the version that x has, and still has the same
// schedule.
func (e *entry) editKeptSchedule(job *jobState, x *store.Execution) (bool, error) {
	edited := x.Version != job.version()
	if !edited || !e.follows(recallKeepsDelay) {
		return false, nil
	}
	v, err := e.tx.Version(job.id, x.Version)
	return v.GetDefinition().GetSchedule() == job.definition().Schedule, err
}
