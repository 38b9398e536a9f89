package agent

import (
	"context"
	"time"
)

const (
	// peersCheckEvery is how often a node looks whether the others have finished.
	peersCheckEvery = 50 * time.Millisecond
	// peersLearnDelay is how long it stays after that, because the others learn a little later that
	// their results are committed.
	peersLearnDelay = 250 * time.Millisecond
)

// peerGroup says for which other nodes a stopping node waits.
type peerGroup int

const (
	allPeers peerGroup = iota
	stoppingPeers
)

// stayForQuorum delays this node's stop while the given peers need its vote. When several nodes stop
// at once, the last ones still need a majority to commit their results.
func (a *Agent) stayForQuorum(ctx context.Context, peers peerGroup) {
	wasNeeded := false
	for a.Alive() {
		if !a.neededBy(peers) {
			if wasNeeded {
				a.sleep(ctx, peersLearnDelay) // until they have learned that their results are committed
			}
			return
		}
		wasNeeded = true
		if interrupted := a.sleep(ctx, peersCheckEvery); interrupted {
			return
		}
	}
}

// sleep waits for d, unless ctx ends or the node stops first.
func (a *Agent) sleep(ctx context.Context, d time.Duration) (interrupted bool) {
	select {
	case <-time.After(d):
		return false
	case <-ctx.Done():
		return true
	case <-a.node.Stopped():
		return true
	}
}

// neededBy reports whether one of the given peers runs attempts whose results could not be committed
// without this node, because too few voters stay.
func (a *Agent) neededBy(peers peerGroup) bool {
	voters := a.node.HasVoteByMember()
	if !voters[a.cfg.Name] {
		return false
	}
	votes, staying, busy := 0, 0, false
	for _, vote := range voters {
		if vote {
			votes++
		}
	}
	for node, sess := range a.Sessions() {
		if node == a.cfg.Name || sess.Expired || sess.Held { // Held: it misses lease renewals
			continue
		}
		if voters[node] && sess.Capacity > 0 {
			staying++
		}
		if stopping := sess.Capacity == 0; stopping || peers == allPeers {
			busy = busy || a.node.Load(node, sess.Incarnation) > 0
		}
	}
	majorityStays := staying > votes/2
	return busy && !majorityStays
}
