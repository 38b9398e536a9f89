package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recallAhead takes back a job's executions that were created ahead of their time, after an edit or pause.
// One without a node is deleted at once. For an assigned one, only its node knows whether it has started.
func (e *entry) recallAhead(job *jobState) error {
	ahead, err := e.listActiveOrBuffered(job, e.canTakeBack)
	if err != nil {
		return err
	}
	for _, one := range ahead {
		if one.x.Wait == store.Wait_WAIT_ASSIGNED {
			err = e.askNodeToHandBack(job, one.exec, one.x)
		} else {
			err = e.withdraw(job, one.exec, one.x, e.now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// canTakeBack reports whether an edit or pause of its job takes an execution back before its start.
func (e *entry) canTakeBack(x *store.Execution) bool {
	switch {
	case x.ReadyAt <= e.now, wasRecalled(x): // too late, or its node was asked already
		return false
	case x.Wait == store.Wait_WAIT_ASSIGNED: // its node has the old definition
		return true
	case x.Wait == waitsInBuffer: // it is not active, and gets the newest definition when it starts
		return false
	default:
		return withdrawable(x, e.now)
	}
}

// askNodeToHandBack recalls an attempt: its node is asked to give it back unless it has started. The
// node answers with a HandBack command.
func (e *entry) askNodeToHandBack(job *jobState, exec string, x *store.Execution) error {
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

// recallWithdraws reports whether an execution that comes back from its node unstarted is deleted, because
// an edit or pause asked for it at recalledAt, before its due time.
func recallWithdraws(x *store.Execution, recalledAt int64) bool {
	return recalledAt != notRecalled && withdrawable(x, recalledAt)
}

// awaitsWithdrawal reports whether an execution will be deleted if its node gives it back as asked.
func awaitsWithdrawal(x *store.Execution) bool { return recallWithdraws(x, x.RecallAt) }

// keepExecutionsAlreadyDue cancels the unanswered recalls of executions whose due time has passed, so
// that they are not withdrawn. The schedule is about to move past these due times. If their executions
// were withdrawn afterwards, they would have no record at all.
func (e *entry) keepExecutionsAlreadyDue(job *jobState) error {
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

// withdrawable reports whether an execution can be withdrawn, so that an edited job decides about
// its due time. It must have been fired ahead of a due time after the edit, and never have started.
func withdrawable(x *store.Execution, editedAt int64) bool {
	return x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Attempts <= 1 && x.Failures+x.Losses == 0 && x.Due > editedAt
}

// handBack takes back an attempt that its node will not finish, because the node stops or answers a
// recall. The execution then ends, is withdrawn, or is assigned again.
func (e *entry) handBack(c *command.HandBack) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if res := checkToken(x, c.Token); res != nil {
		return res, nil
	}
	if c.Kept { // the recall came too late: the attempt has started, and the node keeps it
		x.RecallAt = 0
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

// afterHandBack decides what follows for an execution whose node does not finish it: its end, its
// withdrawal or another attempt.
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
		return e.assignOrPostpone(job, c.Execution, x)
	default:
		return e.withdrawOrReassign(job, c.Execution, x, recalledAt)
	}
}

// withdrawOrReassign handles an execution that its node has given back unstarted: because an edit or pause
// asked for that at recalledAt, or because the node stops. If it was not due yet, it is deleted, and the
// planner decides about its due time again. Otherwise it gets a node again.
func (e *entry) withdrawOrReassign(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if recallWithdraws(x, recalledAt) {
		return e.withdraw(job, exec, x, recalledAt)
	}
	nodeStopsBeforeDue := recalledAt == notRecalled && withdrawable(x, e.now)
	if nodeStopsBeforeDue && !boundToNode(x) { // one that only this node may run waits for its return
		return e.withdraw(job, exec, x, notRecalled)
	}
	return e.assignOrPostpone(job, exec, x)
}

// withdraw undoes the creation of an execution that was committed ahead of its due time and never started.
// It leaves no record. recalledAt is the time of the edit or pause that causes this. It is notRecalled if
// the cause is that the node stops; the planner then creates the execution again.
func (e *entry) withdraw(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	// It no longer counts as active, toward MaxRuns, or as a record in the ledger.
	job.state.Active--
	job.state.Runs--
	job.state.Rows--
	job.state.Withdrawn++ // makes commands stale whose proposers may have seen the record
	if err := e.restoreDue(job, x, recalledAt); err != nil {
		return err
	}
	if job.state.NextDue != 0 {
		e.wakePlannerAt(job.state.NextDue)
	}
	e.report(command.ExecutionWithdrawn, job.id, exec, x)
	if err := e.removeActive(job, exec, x); err != nil {
		return err
	}
	// Attachments, such as a checkpoint or logs, exist only if a clock was set back.
	if err := e.removeAttachments(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.DeleteExecution(job.id, exec); err != nil {
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x)) // buffered executions may start now
}

// restoreDue sets a job's next due time back to that of x, which was deleted before its start, so that
// this time is not lost. recalledAt is when an edit or pause took x back, notRecalled if its node stopped.
func (e *entry) restoreDue(job *jobState, x *store.Execution, recalledAt int64) error {
	def, due := job.definition(), x.Due
	hasNextDue, recalled := job.state.NextDue != 0, recalledAt != notRecalled
	switch {
	case job.state.Paused: // the resume continues from the earliest due time
		if job.state.PausedDue == 0 || due < job.state.PausedDue {
			job.state.PausedDue = due
		}
		return nil
	case def.Schedule == "": // an edit has removed the schedule
		return nil
	case hasNextDue && recalled: // the edit or resume has computed it
		return nil
	case hasNextDue && job.state.NextDue < due: // an earlier one comes first
		return nil
	case recalled && def.FixedDelay > 0:
		if same, err := e.editedWithSameDelay(job, x); err != nil {
			return err
		} else if !same {
			due = recalledAt + def.FixedDelay // a changed delay counts from the edit
		}
	}
	job.state.Exhausted = false // the schedule has a due time again
	return e.setNextDue(job, due)
}

// editedWithSameDelay reports whether a job with a fixed delay was edited since x got its version, but
// still has the same delay. Then the due time of x stays valid. The delay is part of the schedule's text,
// so it compares those. Below feature level 3, every edit restarts the delay.
func (e *entry) editedWithSameDelay(job *jobState, x *store.Execution) (bool, error) {
	edited := x.Version != job.version()
	if !edited || e.belowLevel(command.Level3) {
		return false, nil
	}
	v, err := e.tx.Version(job.id, x.Version)
	return v.GetDefinition().GetSchedule() == job.definition().Schedule, err
}
