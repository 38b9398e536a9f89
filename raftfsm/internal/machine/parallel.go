package machine

import (
	"math"

	"github.com/chronos-go/chronos/store"
)

// Job.Parallel does two things, and needs no further way to wait for either.
//
// Its plain triggers, which name neither a group nor an overlap policy, are the members of one group without a name:
// the plain group. That lets any number run, so they start in order, free their slots between attempts, and take
// turns with the job's other groups.
//
// And a node is free for the job only while it has fewer of its attempts. An execution that waits for that must not
// block a queue that it shares with other jobs, so it waits in the job's own queue for a node. Each log entry looks at
// all queues, so a job gets its own only when it needs one.

// isPlainTrigger reports whether x is a trigger to which only the policies of its job apply.
func isPlainTrigger(x *store.Execution) bool {
	return x.Origin == store.Origin_ORIGIN_TRIGGER && x.Group == "" && !x.HasOverlap
}

// runsInParallel reports whether Job.Parallel has x run beside others, whatever the job's overlap policies are.
func runsInParallel(def *store.Definition, x *store.Execution) bool {
	return def.GetParallel() > 0 && isPlainTrigger(x)
}

// plainGroupOverlapOf returns the overlap policy of a member of the plain group. After an edit has removed
// Job.Parallel, those that are left run one by one, unless the job allows more. None is skipped.
func plainGroupOverlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	if def.Parallel > 0 || triggerOverlapOf(def, x) == store.Overlap_OVERLAP_ALLOW_ALL {
		return store.Overlap_OVERLAP_ALLOW_ALL
	}
	return store.Overlap_OVERLAP_QUEUE
}

// belongsInPlainGroup reports whether an execution that is about to begin joins the plain group. Without
// Job.Parallel, one that keeps its order does so as long as earlier ones are left there.
func (e *entry) belongsInPlainGroup(job *jobState, x *store.Execution) (bool, error) {
	if !isPlainTrigger(x) || !job.exists() {
		return false, nil
	}
	if def := job.definition(); def.Parallel > 0 || job.state.ActiveGrouped == 0 || !usesJobQueue(def, x) {
		return def.Parallel > 0, nil
	}
	g, err := e.loadGroup(groupOf(job, x))
	return g.size() > 0, err
}

// movesToPlainGroup reports whether an execution that has waited for others of its job no longer has to, because an
// edit has added Job.Parallel.
func (e *entry) movesToPlainGroup(job *jobState, x *store.Execution) (bool, error) {
	if store.HasStarted(x) {
		return false, nil
	}
	return e.belongsInPlainGroup(job, x)
}

// moveToPlainGroup takes an execution for which movesToPlainGroup is true to the end of that group.
func (e *entry) moveToPlainGroup(job *jobState, exec string, x *store.Execution) error {
	if x.Wait != inTransit {
		if err := e.withdraw(job, exec, x); err != nil {
			return err
		}
	}
	x.InPlainGroup = true
	return e.joinGroup(job, exec, x)
}

// joinPlainGroup puts a new execution into the plain group. While a backlog moves there from the job's queue, it goes
// the same way, and so stays behind it.
func (e *entry) joinPlainGroup(job *jobState, exec string, x *store.Execution) error {
	head, err := e.queueHead(jobQueue(job.id, x.Target), 1)
	if err != nil {
		return err
	}
	if len(head) > 0 {
		first, err := e.loadWaiting(job.id, head[0].Exec, waitsInJobQueue)
		if err != nil {
			return err
		}
		if isPlainTrigger(first) && !store.HasStarted(first) {
			return e.waitInJobQueue(job, exec, x)
		}
	}
	x.InPlainGroup = true
	return e.joinGroup(job, exec, x)
}

// within adds the limit of a job to the needs of one of its executions.
func (n nodeNeeds) within(job *jobState) nodeNeeds {
	n.job, n.parallel = job.id, job.definition().Parallel
	return n
}

// needsOfQueue returns what the executions in a queue ask of a node, with the limit of the job that owns the queue.
func (e *entry) needsOfQueue(queue string) (nodeNeeds, error) {
	needs := e.m.nodeNeedsOfQueue(queue)
	if needs.job == "" {
		return needs, nil
	}
	rec, err := e.tx.Job(needs.job)
	needs.parallel = rec.GetDefinition().GetParallel()
	return needs, err
}

// queueForNode returns the queue in which an execution waits for a node. That is the job's own if others wait
// there, or if the job has more executions than one log entry could move there.
func (e *entry) queueForNode(job *jobState, exec string, x *store.Execution) string {
	shared := encodeNodeNeeds(job.definition(), x)
	if job.definition().Parallel == 0 {
		return shared
	}
	own := shared + needsSeparator + string(demandJob) + job.id
	if job.isAtLimit || e.m.waitingForNode[store.QueueName(own, job.id, exec)] > 0 || job.state.Active+job.state.ActiveGrouped > queueChangesPerJob {
		return own
	}
	return shared
}

// moveToOwnQueue takes an execution out of the way of other jobs, because its turn has come while its job is at its
// limit on all free nodes. It keeps its rank.
func (e *entry) moveToOwnQueue(job *jobState, exec string, x *store.Execution) error {
	job.requeuedAt, job.isAtLimit = queuedAt(x), true
	defer func() { job.requeuedAt, job.isAtLimit = never, false }()
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.waitForNode(job, exec, x)
}

// roomOn returns how many more attempts with these needs Job.Parallel allows on a node.
func (e *entry) roomOn(node string, needs nodeNeeds) int64 {
	if needs.parallel == 0 {
		return math.MaxInt64
	}
	return needs.parallel - e.countAttemptsOn(needs.job)[node]
}

// countAttemptsOn returns how many attempts of a job each node has. It counts them once in a log entry, so that jobs
// without a limit pay nothing. From then on, the active index keeps the counts in step.
func (e *entry) countAttemptsOn(job string) map[string]int64 {
	if e.attemptsOnNodes[job] == nil {
		if e.attemptsOnNodes == nil {
			e.attemptsOnNodes = map[string]map[string]int64{}
		}
		counts := map[string]int64{}
		for _, a := range e.m.attempts[job] {
			counts[a.node]++
		}
		e.attemptsOnNodes[job] = counts
	}
	return e.attemptsOnNodes[job]
}

// recountAttempt notes that an execution is about to be on a node, or with "" on none.
func (e *entry) recountAttempt(job, exec, node string) {
	counts := e.attemptsOnNodes[job]
	if counts == nil {
		return
	}
	if old, assigned := e.m.attempts[job][exec]; assigned {
		counts[old.node]--
	}
	if node != "" {
		counts[node]++
	}
}
