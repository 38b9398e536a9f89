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

// declineIfUndecodable changes the report of an attempt that could not decode its payload, so that other nodes
// try the execution. They may run a release that can decode it.
func (a *Agent) declineIfUndecodable(finish *raftfsm.Finish, res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok || !state.undecodable.Load() || res.Outcome != dispatch.Failed || !a.inCluster() {
		return
	}
	if a.node.Level() >= raftfsm.Level6 {
		finish.Declined = true
		return
	}
	// Older members do not know Finish.Declined, and a bad payload must not raise the feature level, which would
	// rule out a downgrade. So allow an ordinary retry while some node has not tried: a retry prefers the nodes on
	// which the execution has not failed.
	for node, sess := range a.Offers() {
		hasTried := node == a.cfg.Name || slices.Contains(state.failedOn, node)
		if !hasTried && !sess.Expired && slices.Contains(sess.Handlers, state.handler) {
			finish.Permanent = false
		}
	}
}

// nodesThatFailed returns the nodes on which attempts of an execution have failed since its last redrive. It
// knows only the attempts that are still in x.History.
func nodesThatFailed(x *store.Execution) (nodes []string) {
	for _, attempt := range x.History {
		if attempt.Status == store.Status_STATUS_FAILED && attempt.Number > x.AttemptsBeforeRedrive {
			nodes = append(nodes, attempt.Node)
		}
	}
	return nodes
}
