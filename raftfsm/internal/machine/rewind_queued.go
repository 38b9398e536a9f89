package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Queues are sorted by time. So an execution that enters one while a clock runs ahead stays behind all that
// come after the correction, and then waits for a time that it never asked for. The planner finds such
// executions, and has each moved back by as much as the clock was.

// QueuedAfter reports whether an execution has its place in a queue by a time after limit, and no jitter
// explains that.
func QueuedAfter(x *store.Execution, limit int64) bool {
	switch x.GetWait() {
	case waitsForNode, waitsAtKey:
		return queuedAt(x) > limit
	case waitsForCall:
		ranksByTurn := x.Rank != x.CallAt
		return x.ReadyAt > limit || (ranksByTurn && queuedAt(x) > limit)
	case waitsInJobQueue, waitsForResume:
		mayHaveJitter := x.Origin == store.Origin_ORIGIN_SCHEDULE && x.CreatedAt <= limit
		return x.ReadyAt > limit && !mayHaveJitter
	}
	return false
}

// queuedAt returns the time by which an execution ranks in the queue for a slot or a node.
func queuedAt(x *store.Execution) int64 { return x.Rank + int64(x.Priority)*agingStep }

// rewindQueued gives an execution the place in its queue that a correct clock would have given it. A trigger
// whose time only seemed to have come waits for that again.
func (e *entry) rewindQueued(c *command.RewindQueued) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil || job.deletedSince(x) || !QueuedAfter(x, e.now) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if x.TriggerTime > e.now && !wasAttempted(x) {
		err = e.parkAgain(job, c.Execution, x, x.TriggerTime)
	} else {
		err = e.requeueEarlier(job, c.Execution, x, c.By)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// requeueEarlier moves the future times of a queued execution back by so much, and at least to now.
func (e *entry) requeueEarlier(job *jobState, exec string, x *store.Execution, by int64) error {
	wait := x.Wait
	rankedBy := queuedAt(x)
	if isInLine(x) { // the line of a group is not sorted by time
		return nil
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if x.ReadyAt > e.now {
		shift := max(by, x.ReadyAt-e.now)
		x.ReadyAt -= shift
		if x.DeadlineAt != 0 {
			x.DeadlineAt -= shift
		}
	}
	switch wait {
	case waitsInJobQueue:
		return e.waitInJobQueue(job, exec, x)
	case waitsForResume:
		if !staysActiveWhileHeld(x) { // waitForResume expects an active execution
			e.activate(job, x)
		}
		return e.waitForResume(job, exec, x)
	}
	job.requeuedAt = min(rankedBy-by, e.now)
	defer func() { job.requeuedAt = never }()
	return e.assignOrQueue(job, exec, x)
}

// dropTimeOfFastClock makes an execution ready now whose turn has come, if only a clock that ran ahead has
// made it ready later. Scheduled runs and triggers with a time may have a reason to wait.
func (e *entry) dropTimeOfFastClock(x *store.Execution) {
	hasOwnTime := x.Origin == store.Origin_ORIGIN_SCHEDULE || x.TriggerTime > e.now
	if !hasOwnTime && x.ReadyAt > e.now+aheadMax && e.follows(turnDropsFastClock) {
		x.ReadyAt = e.now
	}
}
