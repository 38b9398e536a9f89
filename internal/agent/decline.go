package agent

import (
	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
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
	if ok && state.undecodable.Load() && res.Outcome == dispatch.Failed && a.inCluster() {
		finish.Declined = true
	}
}
