package raftfsm

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Between the check that its callers still wait and the moment when Raft takes it, an entry can be held up: by a slow
// disk, or because the process freezes. If its callers give up meanwhile, later entries must not overtake it.

// handoverMax is how long an entry waits for Raft to take it, before the proposer checks its callers again.
const handoverMax = time.Second

// A handover is an entry that is on its way to Raft, or has no answer from it yet.
type handover struct {
	batch     []*request
	placed    chan struct{} // closed when Raft has taken the entry, or will not take it
	isDropped atomic.Bool   // its worker does not wait for it any more
}

func newHandover(batch []*request) *handover {
	return &handover{batch: slices.Clone(batch), placed: make(chan struct{})} // the worker reuses batch
}

// isAbandoned reports whether a call may end, or has ended, without the answer to this entry.
func (h *handover) isAbandoned() bool { return h.isDropped.Load() || !allWanted(h.batch) }

// handovers are all entries of a proposer to which Raft owes an answer.
type handovers struct {
	mu   sync.Mutex
	open []*handover
}

// inOrder calls give, which hands an entry to Raft, after all abandoned entries have their places. It does not call it
// if the entry itself is abandoned, and reports whether it has. Call end afterwards in both cases.
func (hs *handovers) inOrder(h *handover, give func()) bool {
	defer close(h.placed)
	for _, earlier := range hs.add(h) {
		if !earlier.isPlaced() && earlier.isAbandoned() {
			<-earlier.placed
		}
	}
	if h.isAbandoned() { // after add: a caller that gives up from now on is noticed by all later entries
		return false
	}
	give()
	return true
}

func (h *handover) isPlaced() bool {
	select {
	case <-h.placed:
		return true
	default:
		return false
	}
}

// add registers an entry, and returns the earlier ones.
func (hs *handovers) add(h *handover) (earlier []*handover) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	earlier = slices.Clone(hs.open)
	hs.open = append(hs.open, h)
	return earlier
}

// end notes that Raft owes no answer to an entry any more.
func (hs *handovers) end(h *handover) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.open = slices.DeleteFunc(hs.open, func(other *handover) bool { return other == h })
}

func (hs *handovers) anyAbandoned() bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return slices.ContainsFunc(hs.open, (*handover).isAbandoned)
}

// HasAbandonedWrites reports whether this node's log may still apply commands whose call has failed. A call that
// decides by the state must commit a Barrier first, or these commands could take effect after it.
func (n *Node) HasAbandonedWrites() bool { return n.proposer.handovers.anyAbandoned() }
