package ledger

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// A CallWait says why the call that will take an item has not started. The item's record cannot say that: only the opener
// of a call waits at a key or for a node, and a pause changes none of the others.
type CallWait struct {
	Paused     bool             // the job is
	Opener     *store.Execution // the item that waits at a key or for a node in the name of the call; nil if none does
	FillsUntil int64            // when the call is due at the latest; 0 if it is due, or has one of the reasons above
}

// CallWaitOf returns nil unless an item waits until a call takes it along, or is in the line behind one that does.
func CallWaitOf(r *store.Reader, job string, x *store.Execution, now time.Time) (*CallWait, error) {
	head, err := headOfCall(r, job, x)
	if head == nil {
		return nil, err
	}
	record, err := r.Job(job)
	if err != nil {
		return nil, err
	}
	state, err := r.Schedule(job)
	if err != nil || state.GetPaused() {
		return &CallWait{Paused: true}, err
	}
	due := head.CallAt
	if !store.IsOpener(head) && !record.GetDefinition().GetBatch().GetByGroup() {
		if state.GetCallAt() != 0 { // an older item of another group may open the call
			due = min(due, state.CallAt)
		}
		head, err = r.Execution(job, store.OpenerFor(state, head))
	}
	switch {
	case store.IsOpener(head):
		return &CallWait{Opener: head}, err
	case due > now.UnixNano():
		return &CallWait{FillsUntil: due}, err
	}
	return &CallWait{}, err
}

// headOfCall returns the item through which x gets into a call: x itself, or the contender of its group. It returns nil if x
// waits for something else, or is an opener.
func headOfCall(r *store.Reader, job string, x *store.Execution) (*store.Execution, error) {
	if x.Wait == store.Wait_WAIT_CALL {
		return x, nil
	}
	isGrouped := x.Group != "" || x.InPlainGroup
	if !isGrouped || (x.Wait != store.Wait_WAIT_TURN && x.Wait != store.Wait_WAIT_GROUP) {
		return nil, nil
	}
	g, err := r.Group(store.GroupID{Job: job, Name: x.Group, Node: x.Target})
	if g.GetContender() == "" {
		return nil, err
	}
	head, err := r.Execution(job, g.Contender)
	if head.GetWait() != store.Wait_WAIT_CALL && !store.IsOpener(head) {
		return nil, err
	}
	return head, nil
}
