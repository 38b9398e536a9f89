package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// With OVERLAP_QUEUE, executions of a job wait for their turn in a queue of the job, oldest first
// and without a limit. They are in the index of waiting executions, but not in that of active
// ones. So reading the active executions of a job does not pass 100,000 that wait. A job that runs
// on every node has a queue for each node.

// jobQueuePrefix begins the name of a job's queue.
const jobQueuePrefix = "turn:"

func jobQueue(job, boundNode string) string { return jobQueuePrefix + store.TargetKey(job, boundNode) }

// jobOfQueue returns the ID of the job in the name of a job's queue.
func jobOfQueue(queue string) string { return store.KeyOccurrence(queue[len(jobQueuePrefix):]) }

// JobQueue is the queue of a job, for all nodes or for one.
type JobQueue struct {
	Name      string // for Reader.FirstWaiting
	Job, Node string
	Length    int
}

// JobQueues lists the queues of a job, or of all jobs if job is "", in no order.
func (m *Machine) JobQueues(job string) (queues []JobQueue) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, length := range m.waitingInJobQueue {
		if of := jobOfQueue(name); job == "" || job == of {
			queues = append(queues, JobQueue{Name: name, Job: of, Node: store.KeyTarget(name), Length: length})
		}
	}
	return queues
}

// JobQueueName returns the JobQueue.Name for a job and a node, which may be "".
func JobQueueName(job, node string) string { return jobQueue(job, node) }

// jobQueueEntry is an execution's entry in the queue of its job. The queue is in the order of the times
// at which the executions could have started.
func jobQueueEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	return store.WaitingEntry{Class: jobQueue(job, x.Target), Rank: x.ReadyAt, Job: job, Exec: exec}
}

// usesJobQueue reports whether an execution waits in the queue of its job while others are active.
func usesJobQueue(def *store.Definition, x *store.Execution) bool {
	return overlapOf(def, x) == store.Overlap_OVERLAP_QUEUE
}

// jobQueueNodes lists the nodes for which a job has a queue, with anyNode for its unbound executions.
func (e *entry) jobQueueNodes(job string) (out []string) {
	for _, boundNode := range append([]string{anyNode}, slices.Sorted(maps.Keys(e.m.sessions))...) {
		if e.m.waitingInJobQueue[jobQueue(job, boundNode)] > 0 {
			out = append(out, boundNode)
		}
	}
	return out
}

// advanceJobQueues starts queued executions (OverlapQueue) that no longer have to wait for others of their
// job. If the log entry reaches its work limit, the next one continues.
//
// It looks only at jobs that have changed (jobsToRecheck), because time alone frees no queue. That set is
// not stored. A restarted node looks at all jobs with a queue, and gets the same result.
func (e *entry) advanceJobQueues() error {
	for _, job := range slices.Sorted(maps.Keys(e.m.jobsToRecheck)) {
		if err := e.advanceHeld(job); err != nil {
			return err
		}
		for _, boundNode := range e.jobQueueNodes(job) {
			for moved, n := true, 0; moved; n++ {
				if e.atWorkLimit() {
					e.continueInNextEntry()
					return nil
				}
				if e.hasHadItsShare(n) {
					e.revisitJob(job)
					break
				}
				var err error
				if moved, err = e.advanceJobQueue(job, jobQueue(job, boundNode)); err != nil {
					return err
				}
			}
		}
		delete(e.m.jobsToRecheck, job)
	}
	return nil
}

// advanceJobQueue starts the first execution in a queue of a job, unless it has to wait for active
// ones. It reports whether one has left the queue.
func (e *entry) advanceJobQueue(id, queue string) (moved bool, err error) {
	head, err := e.queueHead(queue, 1)
	if err != nil || len(head) == 0 {
		return false, err
	}
	exec := head[0].Exec
	job, x, err := e.loadQueued(head[0], waitsInJobQueue)
	if err != nil {
		return false, err
	}
	busy, err := e.mustStayInJobQueue(job, exec, x)
	if err != nil || busy {
		return false, err
	}
	if e.pauseHolds(job, x) && !e.tryChangeQueue(id) {
		e.revisitJob(id)
		return false, nil
	}
	if o := e.obstacleTo(job, x, forActiveOnly); o != noObstacle {
		err = e.stopAt(o, job, exec, x)
	} else {
		err = e.startAfterWaiting(job, exec, x)
	}
	if err != nil {
		return false, err
	}
	e.countWork(x)
	return true, e.saveJob(job)
}

// letQueuedGoFirst starts executions from the job's queues (OverlapQueue) that have waited longer than a
// buffered one. Otherwise a buffer that keeps refilling would block the queues indefinitely.
func (e *entry) letQueuedGoFirst(job *jobState, buffered *store.Execution) error {
	for _, boundNode := range e.jobQueueNodes(job.id) {
		if !mayShareNode(boundNode, buffered.Target) {
			continue // executions that are bound to different nodes do not compete
		}
		if err := e.startOlderQueued(job, jobQueue(job.id, boundNode), buffered.ReadyAt); err != nil {
			return err
		}
	}
	return nil
}

// ignoresOrEndsOthers reports whether an execution with this policy runs next to the job's others, or ends
// them.
func ignoresOrEndsOthers(policy store.Overlap) bool {
	return policy == store.Overlap_OVERLAP_ALLOW_ALL || endsOthers(policy)
}

// startOlderQueued starts the first execution in a queue of the job, if it was ready before readyAt and
// need not wait for active ones. One that is past its start deadline ends as missed, and the next is tried.
func (e *entry) startOlderQueued(job *jobState, queue string, readyAt int64) error {
	for {
		head, err := e.queueHead(queue, 1)
		if err != nil || len(head) == 0 {
			return err
		}
		exec := head[0].Exec
		headReadyAt := head[0].Rank
		if headReadyAt >= readyAt {
			return nil
		}
		if e.atWorkLimit() { // one log entry may change only so many executions; the rest stays queued
			return nil
		}
		x, err := e.loadWaiting(job.id, exec, waitsInJobQueue)
		if err != nil {
			return err
		}
		if busy, err := e.mustStayInJobQueue(job, exec, x); busy || err != nil {
			return err
		}
		e.countWork(x)
		if started, err := e.startOrMiss(job, exec, x); started || err != nil {
			return err
		}
	}
}

// mustStayInJobQueue reports whether an execution in its job's queue has to wait for active executions, or for older
// executions that a pause has held.
func (e *entry) mustStayInJobQueue(job *jobState, exec string, x *store.Execution) (bool, error) {
	if moves, err := e.movesToPlainGroup(job, x); err != nil {
		return false, err
	} else if moves { // the plain group does not wait for active executions
		return e.olderBacklogIsHeld(job, exec, x)
	}
	if !job.exists() || overlapOf(job.definition(), x) == store.Overlap_OVERLAP_ALLOW_ALL {
		return false, nil
	}
	if e.countOverlapping(job, x.Target) > 0 {
		return true, nil
	}
	return e.olderAwaitsRelease(job, exec, x)
}

// listQueuedWhile lists the executions that wait for earlier ones of their job (OverlapQueue) or for the
// end of a pause, until fits returns false. A job has one queue for executions that any node may run, and one for each node that
// executions are bound to.
func (e *entry) listQueuedWhile(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	for _, boundNode := range e.jobQueueNodes(job.id) {
		head, err := e.queueHead(jobQueue(job.id, boundNode), workMax) // one log entry cannot change more
		if err != nil {
			return nil, err
		}
		for _, w := range head {
			x, err := e.loadWaiting(job.id, w.Exec, waitsInJobQueue)
			if err != nil || !fits(x) {
				return out, err
			}
			out = append(out, ledgerRecord{w.Exec, x})
		}
	}
	held, err := e.listHeldAsideWhile(job, fits)
	if err != nil {
		return nil, err
	}
	inLines, err := e.listLinesWhile(job, fits)
	return slices.Concat(out, held, inLines), err
}

// endJobQueuesFor ends the queued executions (OverlapQueue) that only a removed node could run, as many
// as the command may handle beyond res.Count. If there may be more, it sets res.Cursor: the proposer
// repeats the command until that is empty.
func (e *entry) endJobQueuesFor(node string, res *command.Result) error {
	var found []ledgerKey
	budget := command.MaxRecordsPerCommand - int(res.Count)
	for _, queue := range slices.Sorted(maps.Keys(e.m.waitingInJobQueue)) {
		if len(found) >= budget {
			break
		}
		if boundNodeOf(queue) != node {
			continue
		}
		head, err := e.queueHead(queue, int64(budget-len(found)))
		if err != nil {
			return err
		}
		for _, w := range head {
			found = append(found, ledgerKey{w.Job, w.Exec})
			if len(found) == budget {
				res.Cursor = store.JoinID(w.Job, w.Exec)
			}
		}
	}
	return e.cleanUpEach(found, res, e.endForNode)
}

// An edit can forbid overlaps while many executions of the job are active. They have passed the overlap
// policy, so none is skipped: each learns that it has to wait when it is about to get a node. It then
// moves to the queue of its job, which has no limit.

// mustWaitForOthers reports whether an execution that must not overlap has to leave a free node unused, because
// another execution has the job's lock, or an older execution waits in the job's queue.
func (e *entry) mustWaitForOthers(job *jobState, exec string, x *store.Execution) (bool, error) {
	if holder, err := e.excluderOf(job, x); err != nil || holder != "" {
		return holder != exec, err
	}
	if job.state.Queued == 0 || wasAttempted(x) || !usesJobQueue(job.definition(), x) || !e.follows(olderQueuedGoFirst) {
		return false, nil
	}
	own := jobQueueEntry(job.id, exec, x)
	head, err := e.queueHead(queueOf(own), 1)
	return len(head) > 0 && head[0].Before(own), err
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
	job.state.QueuedRetries--
	if job.state.QueuedRetries == 0 {
		// Retention looks at what it has kept.
		job.state.QueuedSuccessUpTo = ""
		job.state.PruneFrom = ""
	}
}
