package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An edit can forbid overlaps while many executions of the job are active. They have passed the overlap
// policy, so none is skipped: each learns that it has to wait when it is about to get a node. It then
// moves to the queue of its job, which has no limit. Below feature level 5 it moves to the buffer.

// mustWaitForTurn reports whether an execution that must not overlap has to leave a free node to others of
// its job: one has the job's lock, or an older one waits in the job's queue.
func (e *entry) mustWaitForTurn(job *jobState, exec string, x *store.Execution) (bool, error) {
	lock, err := e.tx.Lock(lockOf(job.id, x))
	if err != nil || lock != nil {
		return lock != nil && lock.Execution != exec, err
	}
	if job.state.Queued == 0 || x.Attempts > 0 || !usesJobQueue(job.definition(), x) || e.belowLevel(command.Level5) {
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
		last := len(job.state.Buffer) - 1
		exec := job.state.Buffer[last]
		job.state.Buffer = job.state.Buffer[:last:last] // an append must not overwrite what an undo brings back
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("buffered execution %s:%s %w", job.id, exec, errNoRecord)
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

// isRetry reports whether an unfinished execution has had an attempt since its creation or last redrive.
func isRetry(x *store.Execution) bool { return x.Attempts > x.AttemptsBeforeRedrive }

// countQueuedRetry notes that x enters the queue of its job. Retention finds what a retry still needs in
// the active index, which does not list that queue. So while retries are there, it keeps all versions of
// the job, and the records up to their newest previous success.
func (job *jobState) countQueuedRetry(x *store.Execution) {
	if !isRetry(x) {
		return
	}
	job.state.QueuedRetries++
	if hasPreviousSuccessKey(x) {
		job.state.QueuedSuccessUpTo = max(job.state.QueuedSuccessUpTo, x.PreviousSuccessUpTo)
	}
}

// uncountQueuedRetry notes that x leaves the queue of its job.
func (job *jobState) uncountQueuedRetry(x *store.Execution) {
	if !isRetry(x) {
		return
	}
	if job.state.QueuedRetries--; job.state.QueuedRetries == 0 {
		job.state.QueuedSuccessUpTo, job.state.PruneFrom = "", "" // retention looks at what it has kept
	}
}
