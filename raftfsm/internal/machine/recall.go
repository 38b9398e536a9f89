package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recallAhead takes back a job's executions that were created ahead of their time, after an edit or pause.
// One without a node is withdrawn at once, unless it is buffered. For an assigned one, only its node knows
// whether it has started. So the node is asked, and answers with a HandBack command.
func (e *entry) recallAhead(job *jobState) error {
	ahead, err := e.listUnfinished(job, func(x *store.Execution) bool {
		if x.ReadyAt <= e.now || x.RecallAt != 0 { // its time has come, or its node was asked already
			return false
		}
		assigned, buffered := x.Wait == store.Wait_WAIT_ASSIGNED, x.Wait == store.Wait_WAIT_OVERLAP
		return assigned || !buffered && withdrawable(x, e.now)
	})
	if err != nil {
		return err
	}
	for _, one := range ahead {
		if one.x.Wait != store.Wait_WAIT_ASSIGNED {
			err = e.withdraw(job, one.exec, one.x, e.now)
		} else {
			one.x.RecallAt = e.now
			e.eff.Recalled = append(e.eff.Recalled, heldAttempt(job.id, one.exec, one.x, store.Reason_REASON_EDIT))
			err = e.tx.PutExecution(job.id, one.exec, one.x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropLateRecalls cancels the unanswered recalls of executions whose due time has passed, so that they
// are not withdrawn. The schedule is about to move past these due times. If their executions were
// withdrawn afterwards, they would have no record at all.
func (e *entry) dropLateRecalls(job *jobState) error {
	passed, err := e.listUnfinished(job, func(x *store.Execution) bool { return x.RecallAt != 0 && x.Due <= e.now })
	if err != nil {
		return err
	}
	for _, one := range passed {
		one.x.RecallAt = 0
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
	recalledAt := x.RecallAt // when an edit or pause asked the node to give it back; 0: never
	x.RecallAt = 0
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
	case x.Cancel:
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, cancelReason(x, false))
	case c.Started && job.live.Definition.Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE:
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_LOST, store.Reason_REASON_SHUTDOWN)
	case recalledAt != 0 && !c.Started && withdrawable(x, recalledAt):
		return e.withdraw(job, c.Execution, x, recalledAt)
	case recalledAt == 0 && !c.Started && withdrawable(x, e.now) && !boundToNode(x):
		// The node stops before the due time. The planner creates the execution again.
		return e.withdraw(job, c.Execution, x, 0)
	default:
		return e.assignOrPostpone(job, c.Execution, x)
	}
}

// withdraw undoes the creation of an execution that was committed ahead of its due time and never started.
// It leaves no record. editedAt is the time of the edit or pause that causes this. It is 0 if the cause is
// that the node stops; the planner then creates the execution again.
func (e *entry) withdraw(job *jobState, exec string, x *store.Execution, editedAt int64) error {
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
	if err := e.restoreDue(job, x, editedAt); err != nil {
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
	return e.continueAfterEnd(job, x) // buffered executions may start now
}

// restoreDue sets a job's next due time back to that of x, a withdrawn execution, so that this time is not
// lost. The cases below are the exceptions. editedAt is the time of the edit or pause that withdrew x, 0
// if its node stopped.
func (e *entry) restoreDue(job *jobState, x *store.Execution, editedAt int64) error {
	def, due := job.live.Definition, x.Due
	switch {
	case job.state.Paused: // the resume continues from the earliest due time
		if job.state.PausedDue == 0 || due < job.state.PausedDue {
			job.state.PausedDue = due
		}
		return nil
	case def.Schedule == "": // an edit has removed the schedule
		return nil
	case job.state.NextDue != 0 && (editedAt != 0 || job.state.NextDue < due):
		return nil // the edit has set the next due time, or an earlier one comes first
	case editedAt != 0 && def.FixedDelay > 0:
		if same, err := e.keepsDelay(job, x); err != nil {
			return err
		} else if !same {
			due = editedAt + def.FixedDelay // a changed delay counts from the edit
		}
	}
	job.state.Exhausted = false // the schedule has a due time again
	return e.setNextDue(job, due)
}

// keepsDelay reports whether a job with a fixed delay was edited since x got its version, but still has
// the same delay. Then the due time of x stays valid. The delay is part of the schedule's text, so it
// compares those. Below feature level 3, every edit restarts the delay.
func (e *entry) keepsDelay(job *jobState, x *store.Execution) (bool, error) {
	if e.belowLevel(command.Level3) || x.Version == job.live.Version {
		return false, nil
	}
	v, err := e.tx.Version(job.id, x.Version)
	return v.GetDefinition().GetSchedule() == job.live.Definition.Schedule, err
}
