package machine

import "github.com/chronos-go/chronos/store"

// Of items that cancel or terminate each other, the newest wins. Its policy reaches only active and buffered executions.
// So it also cancels the item that a pause holds, or has released into the job's queue. Otherwise that would run after it.

// replacedQueueMax is the length up to which a queue is searched for such items. A longer one is the backlog of a bulk
// redrive or of an earlier policy, and runs in its order.
const replacedQueueMax = 16

// isReplaceable reports whether an execution is a new item that ends the others of its job, and so may be ended by them.
func isReplaceable(def *store.Definition, x *store.Execution) bool {
	isNewItem := x.Origin == store.Origin_ORIGIN_TRIGGER && x.Attempts == 0 && x.Redriven == store.Redriven_REDRIVEN_NONE
	return isNewItem && !isTimedTrigger(x) && !isGrouped(x) && !runsInParallel(def, x) && endsOthers(overlapOf(def, x))
}

// cancelReplaced cancels the waiting items that a new one replaces. A run by hand in a pause only tries a repair, and
// replaces none.
func (e *entry) cancelReplaced(job *jobState, x *store.Execution) error {
	triesRepair := job.state.Paused && !e.pauseHolds(job, x)
	if !e.follows(pauseHoldsEveryAttempt) || !isReplaceable(job.definition(), x) || triesRepair {
		return nil
	}
	if err := e.cancelReplacedIn(job, x, heldQueue(job.id), e.m.held[job.id]); err != nil {
		return err
	}
	queue := jobQueue(job.id, x.Target)
	return e.cancelReplacedIn(job, x, queue, e.m.waitingInJobQueue[queue])
}

func (e *entry) cancelReplacedIn(job *jobState, x *store.Execution, queue string, length int) error {
	if length == 0 || length > replacedQueueMax {
		return nil
	}
	waiting, err := e.queueHead(queue, int64(length))
	if err != nil {
		return err
	}
	for _, w := range waiting {
		older, err := e.tx.Execution(job.id, w.Exec)
		if err != nil {
			return err
		}
		if older == nil || older.Target != x.Target || !isReplaceable(job.definition(), older) {
			continue
		}
		if err := e.endWithoutStartingNext(job, w.Exec, older, store.Status_STATUS_CANCELED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
		e.countWork(older)
	}
	return nil
}
