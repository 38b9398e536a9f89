package agent

import (
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// effectsFromState returns what this node has to start, cancel and revoke so that it runs what the
// state says. It is for a node that has received the state as a whole, and so has not seen the log
// entries that led to it. If the state cannot be read, the node cancels all that it runs.
func (a *Agent) effectsFromState() *raftfsm.Effects {
	running := a.dispatcher.Live()
	eff := &raftfsm.Effects{}
	err := a.node.Store().View(func(r *store.Reader) error {
		return r.Active("", "", "", func(job, exec string, x *store.Active) (bool, error) {
			if x.Node != a.cfg.Name || x.Incarnation != a.Incarnation() {
				return true, nil
			}
			found, err := raftfsm.ReadAssignment(r, job, exec)
			if err != nil || found == nil {
				return true, err
			}
			compareAttempt(eff, *found, running)
			return true, nil
		})
	})
	if err != nil {
		a.log.Error("chronos: cannot read what this node must run; abandoning its attempts", "error", err)
		if a.lease != nil {
			a.lease.requestFence()
		}
		return &raftfsm.Effects{}
	}
	for id, token := range running { // what is left runs here, but is no longer assigned
		job, exec, _ := store.SplitID(id)
		eff.Revoked = append(eff.Revoked, raftfsm.Holding{
			Job: job, Exec: exec, Node: a.cfg.Name, Incarnation: a.Incarnation(), Token: token,
		})
	}
	return eff
}

// compareAttempt adds to eff what the state asks of one attempt: to start it, unless it is running,
// and to withdraw or cancel it. running has the fencing tokens of this node's attempts, by execution.
// A match is removed from it, so that the caller can revoke the rest.
func compareAttempt(eff *raftfsm.Effects, as raftfsm.Assignment, running map[string]uint64) {
	x, id := as.Execution, store.JoinID(as.Job, as.Exec)
	if running[id] == x.Token {
		delete(running, id)
	} else {
		eff.Assigned = append(eff.Assigned, as)
	}
	attempt := raftfsm.Holding{Job: as.Job, Exec: as.Exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token}
	if x.RecallAt != 0 {
		eff.Recalled = append(eff.Recalled, attempt)
	}
	if x.Cancel {
		eff.Canceled = append(eff.Canceled, attempt)
	}
}
