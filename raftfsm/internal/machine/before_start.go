package machine

import "github.com/chronos-go/chronos/store"

// An obstacle keeps an execution from starting when its turn has come. A deletion, a sweep or a pause does not visit
// all waiting executions at once, and the planner may be late for a deadline. So the machine calls obstacleTo before
// an execution leaves a queue for a slot or a node. The constants are bits, so that they also form sets.
type obstacle uint8

const (
	jobDeleted obstacle = 1 << iota
	preempted
	pastDeadline
	heldByPause

	noObstacle obstacle = 0

	// forActiveOnly are the obstacles that do not apply while an execution waits for others of its job. A sweep
	// preempts only the executions that were active before it began, and a pause holds only active executions.
	forActiveOnly = preempted | heldByPause
)

// obstacleTo returns the first obstacle to the start of x. It skips the obstacles in the set ignore.
func (e *entry) obstacleTo(job *jobState, x *store.Execution, ignore obstacle) obstacle {
	switch {
	case job.deletedSince(x):
		return jobDeleted
	case ignore&preempted == 0 && e.isPreempted(job, x):
		return preempted
	case ignore&pastDeadline == 0 && e.pastStartDeadline(x):
		return pastDeadline
	case ignore&heldByPause == 0 && e.pauseHolds(job, x):
		return heldByPause
	}
	return noObstacle
}

// stopAt ends an execution that has met an obstacle, or holds it if the obstacle is a pause. In that case, the
// caller must have checked mayChangeQueue.
func (e *entry) stopAt(o obstacle, job *jobState, exec string, x *store.Execution) error {
	switch o {
	case jobDeleted:
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case preempted:
		return e.endPreempted(job, exec, x)
	case pastDeadline:
		return e.endExecution(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	e.tryChangeQueue(job.id)
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.waitForResume(job, exec, x)
}

// hasStartDeadline reports whether the start deadline of its job applies to an execution. It does not after
// the first attempt, nor after the redrive of a trigger that never ran: that asks for a late run.
func hasStartDeadline(x *store.Execution) bool { return !wasAttempted(x) && !x.KeptForRedrive }

// startDeadlineOf returns the last time at which an execution may start, or never.
func startDeadlineOf(job *jobState, x *store.Execution) int64 {
	if within := job.definition().StartDeadline; within > 0 && hasStartDeadline(x) {
		return x.ReadyAt + within
	}
	return never
}

// pastStartDeadline reports whether it is too late to start an execution (Job.StartDeadline).
func (e *entry) pastStartDeadline(x *store.Execution) bool {
	return x.DeadlineAt > 0 && e.now > x.DeadlineAt
}

// watchDeadline has the planner end a waiting execution when its start deadline has passed.
func (e *entry) watchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == never {
		return nil
	}
	return e.putDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec}, job.definitionOrNil())
}

func (e *entry) unwatchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == never {
		return nil
	}
	return e.tx.DeleteDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec})
}
