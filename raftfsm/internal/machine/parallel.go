package machine

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// With Job.Parallel, a node takes an attempt of a job only while it has fewer than that many. An execution that
// waits for this limit must not block other jobs. So it waits in the job's own queue for a node, without a slot. It
// goes on to the job's concurrency key only if the limit has room for it, beside the executions that have gone there
// already (PastLimit).
//
// A job gets its own queue only when it needs one, and an entry does not look at it while the job is at its limit on
// all nodes. That is not stored: a restarted node looks once, and finds that nothing can start.

// within returns the needs of an execution together with the limit of its job.
func (e *entry) within(job *jobState, n nodeNeeds) nodeNeeds {
	n.job = job.id
	n.parallel = e.parallelOf(job.id, job.definition())
	return n
}

// ownQueue returns the name of the job's own queue for an execution.
func ownQueue(job *jobState, x *store.Execution) string {
	return encodeNodeNeeds(job.definition(), x) + needsSeparator + string(demandJob) + job.id
}

// isOwnQueue reports whether a queue, by its full name, belongs to one job.
func isOwnQueue(queue string) bool { return strings.Contains(queue, needsSeparator+string(demandJob)) }

// beginsInOwnQueue reports whether an execution that is ready goes to its job's own queue at once.
func (e *entry) beginsInOwnQueue(job *jobState, exec string, x *store.Execution) bool {
	def := job.definition()
	hasLimit := e.hasLimit(job)
	switch {
	case hasLimit && def.ConcurrencyKey != "":
		// If x came back from the key for lack of room, it would lose its turn to the executions that are still there.
		return true
	case hasLimit && e.mostInSharedQueues(job, x) > queueChangesPerJob:
		// One log entry could not move so many executions later.
		return true
	case hasLimit && mayPassStarved(job, x):
		// Its rank counts only within one queue.
		return true
	case hasLimit, isGrouped(x):
		// x stays behind the executions in that queue. After an edit has removed the limit, groups still take their turns
		// there until the queue is empty.
		return e.m.waitingForNode[store.QueueName(ownQueue(job, x), job.id, exec)] > 0
	}
	return false
}

// mostInSharedQueues returns how many executions of a job may be in the queues that jobs share, when x is ready. The runs of
// groups come in crowds, so for them it pays to leave out the attempts on nodes.
func (e *entry) mostInSharedQueues(job *jobState, x *store.Execution) uint64 {
	active := job.state.Active + job.state.ActiveGrouped
	if store.IsGroupRun(x) {
		return active - uint64(len(e.m.attempts[job.id]))
	}
	return active
}

// moveToOwnQueue takes an execution out of the way of other jobs, because its turn has come while its job is at its
// limit on all free nodes. The execution keeps its rank. If it was in the job's own queue before it went to the key,
// it gets back the rank that it had there.
func (e *entry) moveToOwnQueue(job *jobState, exec string, x *store.Execution) error {
	job.requeuedAt = cmp.Or(x.OwnTurn, queuedAt(x))
	defer func() { job.requeuedAt = never }()
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.waitInOwnQueue(job, exec, x)
}

// needsOfQueue returns what the executions in a queue ask of a node, with the limit of the job that owns the queue.
func (e *entry) needsOfQueue(queue string) (needs nodeNeeds, def *store.Definition, _ error) {
	needs = e.m.nodeNeedsOfQueue(queue)
	if needs.job == "" {
		return needs, nil, nil
	}
	rec, err := e.tx.Job(needs.job)
	needs.parallel = e.parallelOf(needs.job, rec.GetDefinition())
	return needs, rec.GetDefinition(), err
}

// roomForQueue returns how many executions may leave a queue for a node now.
func (e *entry) roomForQueue(queue string) (int64, error) {
	needs, def, err := e.needsOfQueue(queue)
	if err != nil {
		return 0, err
	}
	free := e.freeCapacity(needs)
	if free == 0 || needs.parallel == 0 || def.GetConcurrencyKey() == "" {
		return free, nil
	}
	job, err := e.loadJob(needs.job)
	if err != nil {
		return 0, err
	}
	return max(free-int64(job.state.PastLimit), 0), nil
}

// checkedQueues lists the queues for a node from which an execution may start, sorted. It sets the others aside, until
// recheckOwnQueues or a new session brings them back.
func (e *entry) checkedQueues() (queues []string, _ error) {
	for _, queue := range slices.Sorted(maps.Keys(e.m.nodeQueuesToCheck)) {
		if e.m.waitingForNode[queue] == 0 {
			delete(e.m.nodeQueuesToCheck, queue)
			continue
		}
		needs, _, err := e.needsOfQueue(queue)
		if err != nil {
			return nil, err
		}
		if needs.parallel == 0 || e.someNodeHasRoom(needs) {
			queues = append(queues, queue)
			continue
		}
		delete(e.m.nodeQueuesToCheck, queue)
		e.m.queuesAtLimit[needs.job] = append(e.m.queuesAtLimit[needs.job], queue)
	}
	return queues, nil
}

// someNodeHasRoom reports whether Job.Parallel allows another attempt on a running node, even if that is busy.
func (e *entry) someNodeHasRoom(needs nodeNeeds) bool {
	for node, sess := range e.m.sessions {
		if runsJobs(sess.Session) && sess.canRun(node, needs) && e.roomOn(node, needs) > 0 {
			return true
		}
	}
	return false
}

// recheckOwnQueues marks the own queues of a job to be checked again, because the job may be below its limit now.
func (d *derived) recheckOwnQueues(job string) {
	if len(d.queuesAtLimit) == 0 {
		return
	}
	for _, queue := range d.queuesAtLimit[job] {
		d.nodeQueuesToCheck[queue] = true
	}
	delete(d.queuesAtLimit, job)
}

// roomOn returns how many more attempts with these needs Job.Parallel and the node's own limit allow on a node.
func (e *entry) roomOn(node string, needs nodeNeeds) int64 {
	if needs.parallel == 0 {
		return math.MaxInt64
	}
	if e.m.standbys[jobOnNode{needs.job, node}] > 0 { // none may overtake them
		return 0
	}
	return min(needs.parallel, e.m.sessions[node].limitOf(needs.job)) - e.countAttemptsOn(needs.job)[node]
}

// countAttemptsOn returns how many attempts of a job each node has, where those of one call count as one. It counts them once in a log entry, so that jobs
// without a limit pay nothing. From then on, the active index keeps the counts in step.
func (e *entry) countAttemptsOn(job string) map[string]int64 {
	if e.attemptsOnNodes[job] == nil {
		if e.attemptsOnNodes == nil {
			e.attemptsOnNodes = map[string]map[string]int64{}
		}
		counts := map[string]int64{}
		counted := map[uint64]bool{}
		for _, a := range e.m.attempts[job] {
			if !counted[a.call] {
				counts[a.node]++
			}
			if a.call != 0 {
				counted[a.call] = true
			}
		}
		e.attemptsOnNodes[job] = counts
	}
	return e.attemptsOnNodes[job]
}

// recountAttempt updates the counts of calls, and those of countAttemptsOn, before an execution moves to a node. to is zero
// if the execution leaves its node.
func (e *entry) recountAttempt(job, exec string, to assignee) {
	e.m.recheckOwnQueues(job)
	counts := e.attemptsOnNodes[job]
	if old, assigned := e.m.attempts[job][exec]; assigned && e.countItemOfCall(old.call, -1) && counts != nil {
		counts[old.node]--
	}
	if to.node != "" && e.countItemOfCall(to.call, +1) && counts != nil {
		counts[to.node]++
	}
}
