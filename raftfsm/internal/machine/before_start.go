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
	expiredUnstarted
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
	case ignore&pastDeadline == 0 && e.pastStartDeadline(job, x):
		return pastDeadline
	case !wasAttempted(x) && isExpiredAt(job, x, e.now): // for the others, see assign
		return expiredUnstarted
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
		return e.endAtDeadline(job, exec, x)
	case expiredUnstarted:
		return e.endExpired(job, exec, x)
	}
	e.tryChangeQueue(job.id)
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.waitForResume(job, exec, x)
}
