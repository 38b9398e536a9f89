package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recallAhead keeps executions that were prepared ahead of their start time from starting unchanged after
// an edit or pause. If one is on a node, the node is asked to give it back (a recall), because only the
// node knows whether it has started.
//
// A scheduled run that is on no node and not due yet is deleted at once. But the run stays if it waits for
// earlier runs of its job, has failed or been lost before, or has had several attempts.
func (e *entry) recallAhead(job *jobState) error {
	ahead, err := e.listActiveOrBuffered(job, e.needsRecallOrDeletion)
	if err != nil {
		return err
	}
	for _, one := range ahead {
		if one.x.Wait == store.Wait_WAIT_ASSIGNED {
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

// needsRecallOrDeletion reports whether an edit or pause of a job has to keep x from starting as planned.
// Executions are created ahead of their start time, so x may be outdated now. If so, the caller asks x's
// node to give it back (a recall), or deletes x if it has no node yet.
func (e *entry) needsRecallOrDeletion(x *store.Execution) bool {
	switch {
	case x.ReadyAt <= e.now, wasRecalled(x): // too late, or its node was asked already
		return false
	case x.Wait == store.Wait_WAIT_ASSIGNED: // its node has the old definition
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

// notRecalled is the RecallAt of an execution that no edit or pause has asked back from its node.
const notRecalled = 0

// wasRecalled reports whether the node of an execution was asked to give it back. x may be nil.
func wasRecalled(x *store.Execution) bool { return x.GetRecallAt() != notRecalled }

// clearRecall forgets that the node of an execution was asked to give it back. It returns when that was,
// or notRecalled.
func clearRecall(x *store.Execution) (recalledAt int64) {
	recalledAt, x.RecallAt = x.RecallAt, notRecalled
	return recalledAt
}

// recalledBeforeDue reports whether x is a scheduled run that an edit or pause asked back from its node
// before it was due. Such a run is deleted if the node has not started it.
func recalledBeforeDue(x *store.Execution, recalledAt int64) bool {
	return recalledAt != notRecalled && isFreshRunDueAfter(x, recalledAt)
}

// awaitsDeletionByRecall reports whether an execution will be deleted if its node gives it back as asked.
func awaitsDeletionByRecall(x *store.Execution) bool { return recalledBeforeDue(x, x.RecallAt) }

// dropRecallsOfDueExecutions keeps a job's executions that are due by now from being deleted.
//
// Nodes get executions shortly before their due time. After an edit or pause, a node is asked to give them
// back (a recall), and its answer may delete them. But the caller moves the schedule past the due times up
// to now, so nothing would create those executions again. Their due times would have no record.
func (e *entry) dropRecallsOfDueExecutions(job *jobState) error {
	passed, err := e.listActiveOrBuffered(job, func(x *store.Execution) bool { return wasRecalled(x) && x.Due <= e.now })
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
	return x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Attempts <= 1 && x.Failures+x.Losses == 0 && x.Due > at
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
	if err := e.releaseAttempt(job, c.Execution, x); err != nil {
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
		x.Output, x.Truncated = c.Output, c.Truncated
		if err := e.addLog(job, c.Execution, x, c.Log); err != nil {
			return err
		}
		addAttempt(x, &store.Attempt{
			Number: x.Attempts, Node: x.Node, Token: c.Token, Version: x.Version, Started: c.StartedAt, Ended: e.now,
			Status: store.Status_STATUS_CANCELED, Reason: store.Reason_REASON_SHUTDOWN, Error: c.Reason,
		})
	} else {
		x.Attempts-- // it never started, so it counts neither as an attempt nor for a rate
		if err := e.uncountStartForRate(x); err != nil {
			return err
		}
	}
	switch {
	case job.deletedSince(x):
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case cancelRequested(x):
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, requestedCancelReason(x))
	case c.Started && job.definition().Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE:
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_LOST, store.Reason_REASON_SHUTDOWN)
	case c.Started:
		return e.assignOrPostponeIfTooBig(job, c.Execution, x)
	default:
		return e.deleteOrReassign(job, c.Execution, x, recalledAt)
	}
}

// deleteOrReassign handles an execution that its node has given back without starting it. Nodes get runs
// ahead of their due time, and give them back for two reasons:
//   - The job was edited or paused, at recalledAt. A scheduled run that was not due then is deleted,
//     because the changed job may not call for it.
//   - The node stops (recalledAt is notRecalled). A scheduled run that is not due yet is deleted, unless
//     only this node may run it. The planner then creates it again.
//
// All other executions, such as triggers and retries, are assigned to a node again.
func (e *entry) deleteOrReassign(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if recalledBeforeDue(x, recalledAt) {
		return e.deleteUnstarted(job, exec, x, recalledAt)
	}
	nodeStopsBeforeDue := recalledAt == notRecalled && isFreshRunDueAfter(x, e.now)
	if nodeStopsBeforeDue && !boundToNode(x) {
		return e.deleteUnstarted(job, exec, x, notRecalled)
	}
	return e.assignOrPostponeIfTooBig(job, exec, x)
}

// deleteUnstarted undoes the creation of an execution that was committed ahead of its due time and never
// started. It leaves no record. There are two causes:
//
//   - The job was edited or paused. recalledAt is the time of that change.
//   - The execution's node stops. recalledAt is notRecalled, and the planner creates the execution again.
func (e *entry) deleteUnstarted(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	job.state.Active--
	job.state.Runs-- // it no longer counts toward MaxRuns
	job.countRemovedRecord()
	job.state.Withdrawn++ // counts these deletions, so that commands planned before this one are refused
	if err := e.restoreDue(job, x, recalledAt); err != nil {
		return err
	}
	if job.state.NextDue != 0 {
		e.wakePlannerAt(job.state.NextDue)
	}
	e.report(command.ExecutionWithdrawn, job.id, exec, x)
	if err := e.removeFromActiveIndex(job, exec, x); err != nil {
		return err
	}
	// After a clock was set back, an execution that looks unstarted may have a checkpoint or logs.
	if err := e.removeAttachments(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.DeleteExecution(job.id, exec); err != nil {
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x)) // executions that waited for this one may start now
}

// restoreDue moves a job's schedule back, if needed, after its scheduled run x was deleted before it started.
// Creating x had moved the schedule past x.Due, so that due time could otherwise be lost.
// If an edit or pause caused the deletion (a recall), recalledAt is the time of that edit or pause. If the
// cause is that x's node stopped, recalledAt is notRecalled.
func (e *entry) restoreDue(job *jobState, x *store.Execution, recalledAt int64) error {
	due, recalled := x.Due, recalledAt != notRecalled
	if job.state.Paused { // the resume continues from the earliest due time
		if job.state.PausedDue == 0 || due < job.state.PausedDue {
			job.state.PausedDue = due
		}
		return nil
	}
	if job.keepsNextDue(due, recalled) {
		return nil
	}
	if delay := job.definition().FixedDelay; recalled && delay > 0 {
		if same, err := e.editedWithSameDelay(job, x); err != nil {
			return err
		} else if !same {
			due = recalledAt + delay // the delay begins again
		}
	}
	job.state.Exhausted = false // the schedule has a due time again
	return e.setNextDue(job, due)
}

// keepsNextDue reports whether a job's next due time is still right after its run for deletedDue was deleted
// unstarted. Creating that run had moved the schedule on, so the caller may have to move it back.
// byEditOrPause is false if the run was deleted because its node stopped.
func (job *jobState) keepsNextDue(deletedDue int64, byEditOrPause bool) bool {
	switch {
	case job.definition().Schedule == "": // an edit has removed the schedule
		return true
	case job.state.NextDue == never: // without the deleted run, nothing would be due
		return false
	case byEditOrPause: // the edit, or the resume after the pause, has set the right time
		return true
	default:
		return job.state.NextDue < deletedDue // then the schedule reaches deletedDue again by itself
	}
}

// editedWithSameDelay is for a job that waits a fixed delay between runs, when its planned run x is
// undone. It reports whether the job was edited since x was planned, but kept its schedule. Then the job
// keeps the due time of x; otherwise the delay begins again. Below feature level 3, every edit restarts it.
func (e *entry) editedWithSameDelay(job *jobState, x *store.Execution) (bool, error) {
	edited := x.Version != job.version()
	if !edited || e.belowLevel(command.Level3) {
		return false, nil
	}
	v, err := e.tx.Version(job.id, x.Version)
	return v.GetDefinition().GetSchedule() == job.definition().Schedule, err
}
