package leader

import (
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// removeDeadMembers removes nodes from the cluster that have been silent for RemoveDeadAfter. It
// does so one at a time, and only while this node leads.
func (l *leader) removeDeadMembers() {
	failures := failuresByNode{}
	tick := time.NewTicker(l.Lease)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		node, err := l.Node.RemoveDead(l.RemoveDeadAfter)
		if node == "" {
			continue
		}
		l.logTryForNode(failures, err, "chronos: cannot remove a dead member; retrying", node)
		if err == nil {
			l.Logger.Warn("chronos: removed dead member", "node", node, "duration", l.RemoveDeadAfter,
				"advice", "to bring that node back, start it with an empty directory")
		}
	}
}

// forgetRemovedNodes deletes the sessions of nodes that are no longer members, once their lease
// has expired. Where each process has a new random name, sessions would accumulate.
func (l *leader) forgetRemovedNodes(sessions map[string]*store.Session) {
	hasVoteByMember := l.Node.HasVoteByMember()
	// A list without this node is not reliable.
	if _, known := hasVoteByMember[l.Name]; !known {
		return
	}
	for node, sess := range sessions {
		if _, member := hasVoteByMember[node]; member || !sess.Expired {
			continue
		}
		err := l.forgetNode(node, sess.Incarnation)
		l.logTryForNode(l.forgetFailures, err, "chronos: cannot delete the session of a removed node; retrying", node)
		if err != nil {
			return
		}
	}
}

// forgetNode deletes the session of one start (incarnation) of a node.
func (l *leader) forgetNode(node string, incarnation uint64) error {
	return l.inSteps(func(after string) *raftfsm.Command {
		body := &raftfsm.Forget{Node: node, Incarnation: incarnation, After: after}
		return &raftfsm.Command{Body: &raftfsm.Command_Forget{Forget: body}}
	})
}
