package machine

import "github.com/chronos-go/chronos/store"

// Of items that cancel or terminate each other, the newest wins. After a pause they are in their job's queue, where no
// newer item reaches them. So newer ones join them there, and an item leaves the queue canceled if another waits behind it.

// replacesOlder reports whether an execution is a new item that ends the others of its job.
func (e *entry) replacesOlder(job *jobState, x *store.Execution) bool {
	isNewItem := x.Origin == store.Origin_ORIGIN_TRIGGER && x.Attempts == 0 && x.Redriven == store.Redriven_REDRIVEN_NONE
	return isNewItem && job.exists() && !job.state.Paused && endsOthers(overlapOf(job.definition(), x)) && e.follows(pauseHoldsEveryAttempt)
}

// waitsBehindReleased reports whether a new item would otherwise run before older ones that it replaces.
func (e *entry) waitsBehindReleased(job *jobState, x *store.Execution) (bool, error) {
	if !e.replacesOlder(job, x) {
		return false, nil
	}
	if e.isReleasing(job) {
		return true, nil
	}
	return e.queuedReplacesOlder(job, jobQueue(job.id, x.Target), 1)
}

// queuedReplacesOlder is replacesOlder for the execution at a place in a job's queue, counted from 1.
func (e *entry) queuedReplacesOlder(job *jobState, queue string, place int) (bool, error) {
	if e.m.waitingInJobQueue[queue] < place {
		return false, nil
	}
	head, err := e.queueHead(queue, int64(place))
	if err != nil || len(head) < place {
		return false, err
	}
	x, err := e.loadWaiting(job.id, head[place-1].Exec, waitsInJobQueue)
	return err == nil && e.replacesOlder(job, x), err
}

// startUnlessReplaced starts the first execution in a job's queue, or cancels it for the second.
func (e *entry) startUnlessReplaced(job *jobState, queue, exec string, x *store.Execution) error {
	if e.replacesOlder(job, x) {
		if isReplaced, err := e.queuedReplacesOlder(job, queue, 2); err != nil {
			return err
		} else if isReplaced {
			return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_OVERLAP)
		}
	}
	return e.startAfterWaiting(job, exec, x)
}
