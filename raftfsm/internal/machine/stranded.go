package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An execution is stranded if nodes are running, and none of them can run it: its handler is gone, say. It
// then has no slot of its concurrency key, because other jobs need that. It waits for a node without one,
// and asks for a slot again when such a node is free. While no node runs at all, nothing is stranded, so a
// restart changes no order.

// IsStranded reports whether nodes are running, and none can run a job. boundNode is the only node that may
// run the execution in question, "" if any may.
func IsStranded(sessions map[string]*store.Session, def *store.Definition, boundNode string) bool {
	nodes := make(map[string]*session, len(sessions))
	for name, sess := range sessions {
		nodes[name] = newSession(sess)
	}
	return noneCanRun(nodes, parseNodeNeeds(encodeNodeNeeds(def, &store.Execution{Target: boundNode})))
}

// noneCanRun reports whether some of the nodes are running, and none of those meets the needs.
func noneCanRun(nodes map[string]*session, needs nodeNeeds) (stranded bool) {
	for name, sess := range nodes {
		if !runsJobs(sess.Session) {
			continue
		}
		if sess.canRun(name, needs) {
			return false
		}
		stranded = true
	}
	return stranded
}

// isStranded reports whether an execution has to do without a slot, because no running node can run it.
func (e *entry) isStranded(job *jobState, x *store.Execution) bool {
	return e.follows(strandedGiveUpSlots) && job.exists() && noneCanRun(e.m.sessions, parseNodeNeeds(encodeNodeNeeds(job.definition(), x)))
}

// reserveStartOrFreeSlot prepares an execution's wait for a node. While it waits, it counts against the
// job's rate limit. One that is stranded gives up its slot instead.
func (e *entry) reserveStartOrFreeSlot(job *jobState, x *store.Execution) error {
	if keyOfSlot(x) == "" || !e.isStranded(job, x) {
		return e.reserveStart(job, x)
	}
	e.tryChangeQueue(job.id) // this only counts the move; startQueuedAtKey has checked the budget
	return e.releaseSlot(x)
}

// lacksSlot reports whether an execution has waited for a node without the slot that it needs.
func (e *entry) lacksSlot(job *jobState, x *store.Execution) bool {
	return keyOfSlot(x) == "" && job.definition().ConcurrencyKey != "" && e.follows(strandedGiveUpSlots)
}

// takeSlotAndAssign gives an execution that was stranded to a free node, or queues it at its concurrency key.
func (e *entry) takeSlotAndAssign(job *jobState, exec string, x *store.Execution) error {
	needs := e.queuedNodeNeeds(job, x)
	if isOwnQueue(unhashedQueueName(x)) { // at the key it ranks from now on, so that a backlog passes no other job
		x.OwnTurn = queuedAt(x)
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if passed, err := e.takeSlotOrQueue(job, exec, x); err != nil || !passed {
		return err
	}
	return e.assign(job, exec, x, e.chooseNode(needs, job, x))
}

// WaitsWithSlot reports whether an execution has a slot while it waits for a node or for a retry.
func WaitsWithSlot(x *store.Execution) bool {
	return x.GetSlot() != "" && (x.Wait == waitsForNode || x.Wait == waitsForReadyTime)
}

// freeSlot carries out the planner's notice that an execution has become stranded while it waited with a
// slot. The command is stale if that is not so any more.
func (e *entry) freeSlot(c *command.FreeSlot) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !WaitsWithSlot(x) || !e.isStranded(job, x) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if err := e.releaseReservedStart(x); err != nil {
		return nil, err
	}
	if err := e.releaseSlot(x); err != nil {
		return nil, err
	}
	if x.PastLimit {
		job.uncountPastLimit(x)
		if err := e.saveJob(job); err != nil {
			return nil, err
		}
	}
	return &command.Result{Changed: true}, e.tx.PutExecution(c.Job, c.Execution, x)
}
