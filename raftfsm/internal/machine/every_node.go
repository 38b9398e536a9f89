package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job that runs on every node has one execution for each due time and each node that can run
// it then. Each is for that node alone. The overlap policy applies on each node separately.

// eligibleNodes lists the nodes that get an execution of a job that runs on every node. A node that
// missed lease renewals is among them, until its session expires.
func (e *entry) eligibleNodes(def *store.Definition) []string {
	needs := nodeNeedsOfJob(def)
	var out []string
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		sess := e.m.sessions[node]
		if runsJobs(sess.Session) && sess.canRun(node, needs) {
			out = append(out, node)
		}
	}
	return out
}

// anyNode is the Target of an execution that is not bound to one node.
const anyNode = ""

// boundToNode reports whether only one node, x.Target, may run an execution. That is so for those
// of a job that runs on every node.
func boundToNode(x *store.Execution) bool { return x.Target != anyNode }

// boundNodeOf returns the node that the key of an execution, or the name of a job's queue, is for. It
// returns anyNode if any node may run it.
func boundNodeOf(key string) string { return store.KeyTarget(key) }

// createExecutions creates what one due time or trigger runs: usually one execution, under the key base.
// A job that runs on every node gets one for each node, with the node's name added to the key.
// savePayload stores the payload of each new execution.
//
// keys includes executions that existed already. created counts the new ones.
func (e *entry) createExecutions(job *jobState, base string, newExecution func() *store.Execution, savePayload func(exec string) error) (keys []string, created uint64, err error) {
	targets := []string{anyNode}
	if job.definition().EveryNode {
		targets = e.eligibleNodes(job.definition())
	}
	for _, target := range targets {
		exec := store.TargetKey(base, target)
		old, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return nil, 0, err
		}
		keys = append(keys, exec)
		if old != nil {
			continue // it was created before
		}
		if err := e.tx.assumeNotActive(job.id, exec); err != nil { // it is new, which saves the store a lookup
			return nil, 0, err
		}
		if err := savePayload(exec); err != nil {
			return nil, 0, err
		}
		x := newExecution()
		x.Target = target
		if err := e.createExecution(job, exec, x); err != nil {
			return nil, 0, err
		}
		created++
	}
	return keys, created, nil
}

// noPayload is the savePayload of createExecutions for executions without a payload of their own.
func noPayload(string) error { return nil }

// recordNotRun stores x as the record of a due time at which nothing runs. base is the ledger key of that
// due time, without a node's name. If the due time has any record, for whichever node, nothing changes.
func (e *entry) recordNotRun(job *jobState, base string, x *store.Execution, status store.Status, reason store.Reason) error {
	found, err := e.hasRecord(job, base, func(string, *store.Execution) bool { return true })
	if err != nil || found {
		return err
	}
	return e.createEnded(job, base, x, status, reason)
}

// countOverlapping counts the active executions of a job that a new one would overlap with. boundNode
// is the node that the new one is bound to, or anyNode. Executions that are bound to
// other nodes do not count.
func (e *entry) countOverlapping(job *jobState, boundNode string) (uint64, error) {
	if boundNode == anyNode || job.state.Active == 0 {
		return job.state.Active, nil
	}
	// The index also lists buffered executions, which are not active. While startBuffered runs, some of
	// them are in job.takenFromBuffer instead of the buffer.
	buffered := make(map[string]bool, len(job.state.Buffer))
	for _, exec := range job.state.Buffer {
		buffered[exec] = true
	}
	n := uint64(0)
	err := e.tx.Active(job.id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		if mayShareNode(boundNode, boundNodeOf(exec)) && !buffered[exec] && !job.takenFromBuffer[exec] {
			n++
		}
		return true, nil
	})
	return n, err
}

// countBuffered counts the executions in the job's buffer, where they wait for its other executions to
// end. If boundNode names a node, only those that may run on that node count.
func (job *jobState) countBuffered(boundNode string) (n int) {
	for _, exec := range job.state.Buffer {
		if mayShareNode(boundNode, boundNodeOf(exec)) {
			n++
		}
	}
	return n
}

// mayShareNode reports whether two executions, bound to the nodes a and b, may run on the same node.
func mayShareNode(a, b string) bool { return a == anyNode || b == anyNode || a == b }

// hasNodeBoundBuffered reports whether a buffered execution is for one node. It does not wait for
// executions on other nodes.
func (job *jobState) hasNodeBoundBuffered() bool {
	return slices.ContainsFunc(job.state.Buffer, func(exec string) bool { return boundNodeOf(exec) != anyNode })
}

// lockOf names the lock that keeps a job's executions from overlapping. A job that runs on every node
// has one for each node.
func lockOf(job string, x *store.Execution) string { return store.TargetKey(job, x.Target) }

// onSameNode narrows a choice of executions to those that may be on the same node as x.
func onSameNode(x *store.Execution, want func(*store.Execution) bool) func(*store.Execution) bool {
	return func(o *store.Execution) bool { return mayShareNode(x.Target, o.Target) && want(o) }
}

// splitBuffer splits the keys of waiting executions into those that may run on boundNode, and those that
// are bound to another node. For anyNode, all are in sameNode.
func splitBuffer(buffer []string, boundNode string) (sameNode, rest []string) {
	for _, exec := range buffer {
		if mayShareNode(boundNode, boundNodeOf(exec)) {
			sameNode = append(sameNode, exec)
		} else {
			rest = append(rest, exec)
		}
	}
	return sameNode, rest
}
