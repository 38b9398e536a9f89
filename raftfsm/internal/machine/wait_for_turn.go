package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An edit can forbid overlaps while many executions of the job are active. They have passed the overlap
// policy, so none is skipped: each learns that it has to wait when it is about to get a node. It then
// moves to the queue of its job, which has no limit. Below feature level 5 it moves to the buffer.

// mustWaitForOthers reports whether an execution that must not overlap has to leave a free node to others of
// its job: one has the job's lock, or an older one waits in the job's queue.
func (e *entry) mustWaitForOthers(job *jobState, exec string, x *store.Execution) (bool, error) {
	lock, err := e.tx.Lock(lockOf(job.id, x))
	if err != nil || lock != nil {
		return lock != nil && lock.Execution != exec, err
	}
	if job.state.Queued == 0 || wasAttempted(x) || !usesJobQueue(job.definition(), x) || e.belowLevel(command.Level5) {
		return false, nil
	}
	own := jobQueueEntry(job.id, exec, x)
	head, err := e.queueHead(queueOf(own), 1)
	return len(head) > 0 && head[0].Before(own), err
}

const (
	// bufferMax is more than an overlap policy puts into a buffer.
	bufferMax = 2 * bufferDefault
	// unbufferMax is how many executions one log entry takes out of buffers that are too long.
	unbufferMax = workMax / 2
)

// shortenBuffer moves executions from the end of a buffer that is too long to the queue of the job. Only an
// edit below feature level 5 leaves such a buffer. Each later change of the job shortens it by one step.
func (e *entry) shortenBuffer(job *jobState) error {
	for len(job.state.Buffer) > bufferMax && e.unbuffered < unbufferMax && e.usesLevel(command.Level5) {
		exec := job.state.Buffer[len(job.state.Buffer)-1]
		x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
		if err != nil {
			return err
		}
		if err := e.moveToJobQueue(job, exec, x); err != nil {
			return err
		}
		e.unbuffered++
	}
	return nil
}

// hasHadItsShare reports whether a queue that so many executions have just left has to wait for the next
// log entry. An edit can release a whole backlog, which must not keep the other queues waiting until its
// end. Older releases know no such share.
func (e *entry) hasHadItsShare(left int) bool {
	return left >= workMax/2 && e.usesLevel(command.Level5)
}

// countQueuedRetry notes that x enters the queue of its job. Retention finds what a retry still needs in
// the active index, which does not list that queue. So while retries are there, it keeps all versions of
// the job, and the records up to their newest previous success.
func (job *jobState) countQueuedRetry(x *store.Execution) {
	if !store.HasStarted(x) {
		return
	}
	job.state.QueuedRetries++
	if hasPreviousSuccessKey(x) {
		job.state.QueuedSuccessUpTo = max(job.state.QueuedSuccessUpTo, x.PreviousSuccessUpTo)
	}
}

// uncountQueuedRetry notes that x leaves the queue of its job.
func (job *jobState) uncountQueuedRetry(x *store.Execution) {
	if !store.HasStarted(x) {
		return
	}
	if job.state.QueuedRetries--; job.state.QueuedRetries == 0 {
		job.state.QueuedSuccessUpTo, job.state.PruneFrom = "", "" // retention looks at what it has kept
	}
}
