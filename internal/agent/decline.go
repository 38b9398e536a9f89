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
	if state.failures+1 < countNodesWith(a.Offers(), state.handler) {
		finish.Permanent, finish.RetryAt = false, finish.Ended
	}
}

// countNodesWith counts the running nodes that have a handler.
func countNodesWith(sessions map[string]*store.Session, handler string) (n int) {
	for _, sess := range sessions {
		if sess.Capacity > 0 && slices.Contains(sess.Handlers, handler) {
			n++
		}
	}
	return n
}
