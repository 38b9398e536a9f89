package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job that runs on every node has one execution for each due time and each node that can run
// it then. Each is for that node alone. The overlap policy applies on each node separately.

// eligibleNodes lists the nodes that get an execution now. A node that missed lease renewals
// is among them, until its session expires.
func (e *entry) eligibleNodes(def *store.Definition) []string {
	c := parseClass(classOf(def, nil))
	var out []string
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		sess := e.m.sessions[node]
		if sess.Capacity > 0 && !sess.Expired && sess.canRun(node, c) {
			out = append(out, node)
		}
	}
	return out
}

// createPerNode creates the executions of one occurrence, whose key is base: one, or one for
// each node. It returns the keys of all that exist now, and how many are new. It calls
// prepare, if not nil, with the key of each new one first.
func (e *entry) createPerNode(s *jobState, base string, made func() *store.Execution, prepare func(exec string) error) (keys []string, fresh uint64, err error) {
	targets := []string{""}
	if s.job.Definition.EveryNode {
		targets = e.eligibleNodes(s.job.Definition)
	}
	for _, target := range targets {
		exec := store.TargetKey(base, target)
		old, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return nil, 0, err
		}
		keys = append(keys, exec)
		if old != nil {
			continue // it was created before
		}
		if err := e.tx.NoActive(s.id, exec); err != nil {
			return nil, 0, err
		}
		if prepare != nil {
			if err := prepare(exec); err != nil {
				return nil, 0, err
			}
		}
		x := made()
		x.Target = target
		if err := e.createExecution(s, exec, x); err != nil {
			return nil, 0, err
		}
		fresh++
	}
	return keys, fresh, nil
}

// recordNotRun records a due time at which nothing runs, unless it has a record.
func (e *entry) recordNotRun(s *jobState, base string, x *store.Execution, status store.Status, reason store.Reason) error {
	found, err := e.hasRecord(s, base, func(string, *store.Execution) bool { return true })
	if err != nil || found {
		return err
	}
	x.Status, x.Version, x.CreatedAt = store.Status_STATUS_PENDING, s.job.Version, e.now
	s.st.Rows++
	e.report(command.ExecutionCreated, s.id, base, x)
	return e.writeEnd(s, base, x, status, reason)
}

// countRivals counts the active executions to which the overlap policy compares a new one. These
// are all of the job. If the new one is for one node, they are those that may be on the same node.
func (e *entry) countRivals(s *jobState, target string) (uint64, error) {
	if target == "" || s.st.Active == 0 {
		return s.st.Active, nil
	}
	buffered := make(map[string]bool, len(s.st.Buffer))
	for _, exec := range s.st.Buffer {
		buffered[exec] = true
	}
	n := uint64(0)
	err := e.tx.Active(s.id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		if shares(target, store.KeyTarget(exec)) && !buffered[exec] && !s.unbuffering[exec] {
			n++
		}
		return true, nil
	})
	return n, err
}

// countBuffered counts the buffered executions that may be for the same node.
func (s *jobState) countBuffered(target string) (n int) {
	for _, exec := range s.st.Buffer {
		if shares(target, store.KeyTarget(exec)) {
			n++
		}
	}
	return n
}

// shares reports whether executions for two nodes may be on the same one; "" is any node.
func shares(target, other string) bool { return target == "" || other == "" || target == other }

// buffersPerNode reports whether a buffered execution is for one node. It does not wait for
// executions on other nodes.
func (s *jobState) buffersPerNode() bool {
	return slices.ContainsFunc(s.st.Buffer, func(exec string) bool { return store.KeyTarget(exec) != "" })
}

// lockOf names the lock that an execution needs under an exclusive overlap policy.
func lockOf(job string, x *store.Execution) string { return store.TargetKey(job, x.Target) }

// withTarget narrows a choice of executions to those that may be on the same node as x.
func withTarget(x *store.Execution, want func(*store.Execution) bool) func(*store.Execution) bool {
	return func(o *store.Execution) bool { return shares(x.Target, o.Target) && want(o) }
}

// splitBuffer separates the buffered executions that may be for the same node from the rest.
func splitBuffer(buffer []string, target string) (its, rest []string) {
	for _, exec := range buffer {
		if shares(target, store.KeyTarget(exec)) {
			its = append(its, exec)
		} else {
			rest = append(rest, exec)
		}
	}
	return its, rest
}
