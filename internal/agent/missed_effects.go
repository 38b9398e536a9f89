package agent

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// effectsFromState is for a node that has received a snapshot, and so has missed the log entries that
// start and stop its attempts. It returns which to start and stop, so that the node runs what the state
// assigns to it.
func (a *Agent) effectsFromState() *raftfsm.Effects {
	running := a.dispatcher.Live()
	a.calls.addItemsTo(running)
	assigned, ofPausedJobs, err := a.readAssignments(a.node.Store())
	if err != nil {
		a.log.Error("chronos: cannot read what this node must run; abandoning its attempts", "error", err,
			"advice", "fix the cause of the error, often the disk, then restart this node")
		if a.inCluster() {
			a.lease.requestFence() // cancels all attempts of this node
		}
		return &raftfsm.Effects{}
	}
	byToken := func(a, b raftfsm.Assignment) int { return cmp.Compare(a.Execution.Token, b.Execution.Token) }
	slices.SortFunc(assigned, byToken) // attempts on standby start in this order
	eff, noLongerAssigned := compareAttempts(assigned, running)
	eff.Assigned = slices.DeleteFunc(eff.Assigned, a.calls.hasHad)
	eff.Recalled = append(eff.Recalled, ofPausedJobs...) // the state machine decides which of them the pause holds
	for id, token := range noLongerAssigned {
		job, exec, _ := store.SplitID(id)
		attempt := raftfsm.Holding{Job: job, Exec: exec, Node: a.cfg.Name, Incarnation: a.Incarnation(), Token: token}
		if it := a.calls.item(token); it != nil && a.IsRemoved(it.Attempt) {
			attempt.ErasedFrom = it.call.number
		}
		eff.Revoked = append(eff.Revoked, attempt)
	}
	return eff
}

// readAssignments returns the attempts that the state assigns to this node's current session. ofPausedJobs
// has those that a pause may hold, although their records show no recall.
//
// Large payloads of jobs are replaced by shared zeros, because arrangePayload needs only their sizes.
func (a *Agent) readAssignments(state *store.Store) (assigned []raftfsm.Assignment, ofPausedJobs []raftfsm.Holding, err error) {
	const allJobs, fromStart = "", ""
	zeros := make([]byte, dataMax)
	err = state.View(func(r *store.Reader) error {
		return r.Active(allJobs, fromStart, fromStart, func(job, exec string, x *store.Active) (more bool, err error) {
			if x.Node != a.cfg.Name || x.Incarnation != a.Incarnation() {
				return true, nil
			}
			found, err := raftfsm.ReadAssignment(r, job, exec)
			if found == nil {
				return true, err
			}
			found.Payload = nil // it is loaded when the attempt starts
			if size := len(found.Record.Definition.GetPayload()); size > payloadmem.Small {
				found.Record.Definition.Payload = zeros[:min(size, dataMax)]
			}
			assigned = append(assigned, *found)
			st, err := r.Schedule(job)
			if rec := found.Execution; st.GetPaused() && (rec.Origin != store.Origin_ORIGIN_SCHEDULE || rec.Group != "" || rec.Attempts > 1) {
				ofPausedJobs = append(ofPausedJobs, raftfsm.Holding{
					Job: job, Exec: exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token, Reason: store.Reason_REASON_PAUSED,
				})
			}
			return true, err
		})
	})
	return assigned, ofPausedJobs, err
}

// compareAttempts compares the attempts that are assigned to this node with those that it runs. eff says
// which assigned ones to start, give back or cancel. Both maps have the attempts' tokens by execution ID.
func compareAttempts(assigned []raftfsm.Assignment, running map[string]uint64) (eff *raftfsm.Effects, noLongerAssigned map[string]uint64) {
	eff = &raftfsm.Effects{}
	noLongerAssigned = maps.Clone(running)
	for _, as := range assigned {
		x := as.Execution
		id := store.JoinID(as.Job, as.Exec)
		if runsAlready := running[id] == x.Token; runsAlready {
			delete(noLongerAssigned, id)
		} else {
			eff.Assigned = append(eff.Assigned, as)
		}
		attempt := raftfsm.Holding{Job: as.Job, Exec: as.Exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token}
		if x.RecallAt != 0 { // its job was edited or paused
			eff.Recalled = append(eff.Recalled, attempt)
		}
		if x.Cancel {
			eff.Canceled = append(eff.Canceled, attempt)
		}
	}
	return eff, noLongerAssigned
}
