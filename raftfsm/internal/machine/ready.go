package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// ready carries out the planner's notice that a time has come for an execution. It starts the next
// attempt, or ends the execution at its deadline. The command is stale if the execution no
// longer waits for that time.
func (e *entry) ready(c *command.Ready) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil || x.Status != store.Status_STATUS_PENDING {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if c.Deadline {
		return e.missDeadline(job, c, x)
	}
	if c.Expiry {
		return e.reachExpiry(job, c, x)
	}
	if x.Wait != waitsForReadyTime || x.ReadyAt != c.ReadyAt {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if x.Awaited == store.Awaited_AWAITED_SIGNAL {
		if err := e.giveUpSignal(job.id, c.Execution, x, x.AwaitedName); err != nil {
			return nil, err
		}
	}
	if err := e.stopWaiting(job, c.Execution, x); err != nil {
		return nil, err
	}
	return e.endDelay(job, c.Execution, x, c.Missed)
}

// retryNow ends an execution's wait for its retry before the time, on request.
func (e *entry) retryNow(c *command.RetryNow) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !store.AwaitsRetry(x) || x.Attempts != c.Attempts {
		return conflict("execution %s does not wait for that retry (%s)", store.JoinID(c.Job, c.Execution), x.GetStatus()), nil
	}
	if err := e.stopWaiting(job, c.Execution, x); err != nil {
		return nil, err
	}
	x.ReadyAt = min(x.ReadyAt, e.now)
	return e.endDelay(job, c.Execution, x, store.Reason_REASON_NONE)
}

// endDelay assigns or queues an execution that has waited for the time of its next attempt. If missed is set, it
// ends the execution as missed for that reason instead.
func (e *entry) endDelay(job *jobState, exec string, x *store.Execution, missed store.Reason) (_ *command.Result, err error) {
	ignore := heldByPause // assignOrQueue checks the pause, once the execution's group lets it go on
	if wasAttempted(x) || !e.follows(deadlineAppliesAfterDelay) {
		ignore |= pastDeadline
	}
	switch o := e.obstacleTo(job, x, ignore); {
	case missed != store.Reason_REASON_NONE && (o == noObstacle || o == pastDeadline):
		err = e.endExecution(job, exec, x, store.Status_STATUS_MISSED, missed)
	case o != noObstacle:
		err = e.stopAt(o, job, exec, x)
	case isExpiredAt(job, x, e.now):
		err = e.endExpired(job, exec, x)
	case isPast(e.retryDeadlineOf(job, x), e.now):
		err = e.endAtDeadline(job, exec, x)
	case x.GaveUpTurn:
		err = e.moveToJobQueue(job, exec, x)
	default:
		err = e.assignOrQueue(job, exec, x)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// missDeadline ends an execution that has waited until its deadline. c.ReadyAt is the deadline
// that the planner saw. The command is stale if that has changed, or if the execution is no longer
// queued or buffered.
func (e *entry) missDeadline(job *jobState, c *command.Ready, x *store.Execution) (*command.Result, error) {
	refusedAsEarly := e.now < x.DeadlineAt && !e.follows(deadlineMayEndEarly)
	if !canMissDeadline(x.Wait) || x.DeadlineAt != c.ReadyAt || refusedAsEarly {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if e.hasMoreTime(job, x) {
		return &command.Result{Changed: true}, e.moveDeadline(job, c.Execution, x, e.deadlineOf(job, x))
	}
	if err := e.endAtDeadline(job, c.Execution, x); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}
