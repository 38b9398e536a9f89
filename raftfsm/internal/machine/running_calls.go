package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The items of a call share one unit of capacity, one place under Job.Parallel and one slot. Each names that slot, and the
// last to leave the node frees all three. So it does not matter which items end early.

// callGoesOn reports whether other items of an attempt's call are still on its node.
func (e *entry) callGoesOn(x *store.Execution) bool { return e.m.itemsOfCall[x.Call] > 1 }

// standsForCall reports whether an attempt that is about to be listed is the first of its call, or is in none.
func (d *activeIndex) standsForCall(call uint64) bool { return d.itemsOfCall[call] == 0 }

// countItemOfCall counts an attempt that comes (+1) or goes (-1). It reports whether the node has one call more or less
// by that, where an attempt without a call counts as one.
func (e *entry) countItemOfCall(call uint64, change int) bool {
	return call == 0 || addToCount(e, e.m.itemsOfCall, call, change) == max(change, 0)
}

// runningCalls counts the calls that have members of a group, and its attempts that are in no call.
func (g groupState) runningCalls() uint64 {
	n := g.Running
	for _, c := range g.Calls {
		n -= c.Further
	}
	return n
}

// leaveCall notes that a member of a group is not in a call any more.
func (g groupState) leaveCall(call uint64) {
	i := slices.IndexFunc(g.Calls, func(c *store.GroupCall) bool { return c.Call == call })
	if i < 0 {
		return
	}
	g.Calls[i].Further--
	if g.Calls[i].Further == 0 {
		g.Calls = slices.Delete(g.Calls, i, i+1)
	}
}

// endCallForErasure has a node end the call that has got an erased execution, even if that was terminated before. It marks the
// call's items, so that the handler adds nothing about the execution in their names.
func (e *entry) endCallForErasure(job *jobState, exec string, x *store.Execution) error {
	if e.m.itemsOfCall[x.Call] == 0 {
		return nil
	}
	inCall := attemptsByJob{job.id: e.m.attempts[job.id]}.list(ledgerKey{}, func(a assignee) bool { return a.call == x.Call })
	for i, one := range inCall {
		item, err := e.loadWaiting(job.id, one.exec, onNode)
		if err != nil || item.CallIsErased { // by an earlier erasure, like the others
			return err
		}
		if i == 0 {
			e.eff.Revoked = append(e.eff.Revoked, command.Holding{
				Job: job.id, Exec: exec, Node: item.Node, Incarnation: item.Incarnation, Token: x.Token, ErasedFrom: x.Call,
			})
		}
		item.CallIsErased = true
		if err := e.tx.PutExecution(job.id, one.exec, item); err != nil {
			return err
		}
	}
	return nil
}
