package agent

import (
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// NoteUndecodable notes that the handler of an attempt fails because it cannot decode the payload.
func NoteUndecodable(at *dispatch.Attempt) {
	if state, ok := at.Tag.(*attemptState); ok {
		state.undecodable.Store(true)
	}
}

// declineIfUndecodable makes the result of such an attempt ask the other nodes, which may run another release.
func (a *Agent) declineIfUndecodable(finish *raftfsm.Finish, res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok || !state.undecodable.Load() || res.Outcome != dispatch.Failed || !a.inCluster() {
		return
	}
	if a.node.Level() >= raftfsm.Level6 {
		finish.Declined = true
		return
	}
	// Older members do not know that field, and a bad payload must not end the time in which one can go back. But a
	// retry prefers the nodes on which it has not failed.
	for node, sess := range a.Offers() {
		hasTried := node == a.cfg.Name || slices.Contains(state.failedOn, node)
		if !hasTried && !sess.Expired && slices.Contains(sess.Handlers, state.handler) {
			finish.Permanent = false
		}
	}
}

// nodesThatFailed returns the nodes on which attempts of an execution have failed, as far as its history has them.
func nodesThatFailed(x *store.Execution) (nodes []string) {
	for _, attempt := range x.History {
		if attempt.Status == store.Status_STATUS_FAILED && attempt.Number > x.AttemptsBeforeRedrive {
			nodes = append(nodes, attempt.Node)
		}
	}
	return nodes
}
