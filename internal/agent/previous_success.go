package agent

import (
	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// NotePreviousSuccess lets the result of an attempt say which previous success its handler has got, so that retention keeps
// the new success in place of that one. id is "" if it has got none.
func (a *Agent) NotePreviousSuccess(at *dispatch.Attempt, id string) {
	if a.node.Level() < raftfsm.Level10 {
		return
	}
	_, key, ok := store.SplitID(id)
	if !ok {
		key = store.NoPreviousSuccess
	}
	at.Tag.(*attemptState).continuedFrom.Store(&key)
}
