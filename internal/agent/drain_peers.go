package agent

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/store"
)

const (
	// peersCheckEvery is how often a node looks whether the others have finished.
	peersCheckEvery = 50 * time.Millisecond
	// peersLearnDelay is how long it stays after that, because the others learn a little later that
	// their results are committed.
	peersLearnDelay = 250 * time.Millisecond
)

// peerFilter selects other nodes by their sessions.
type peerFilter func(*store.Session) bool

// anyPeer is the filter that selects every node.
func anyPeer(*store.Session) bool { return true }

// isStopping reports whether a node has announced that it takes no attempts, as it does when it stops.
func isStopping(sess *store.Session) bool { return sess.Capacity == 0 }

// waitWhileVoteNeeded delays this node's stop while a peer that passes the filter needs its vote. When
// several nodes stop at once, the last ones still need a majority to commit their results.
func (a *Agent) waitWhileVoteNeeded(ctx context.Context, filter peerFilter) {
	wasNeeded := false
	for a.Alive() {
		if !a.isVoteNeeded(filter) {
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

// isVoteNeeded reports whether this node's stop would keep a peer from committing its results: a peer
// that passes the filter still has attempts, the voters that keep running are not a majority, and no
// other member can take its vote over.
func (a *Agent) isVoteNeeded(filter peerFilter) bool {
	hasVote := a.node.HasVoteByMember()
	if !hasVote[a.cfg.Name] {
		return false
	}
	peers := a.livePeers()
	for node, sess := range peers {
		if filter(sess) && a.node.Load(node, sess.Incarnation) > 0 {
			keepsRunning := func(node string) bool { return peers[node].GetCapacity() > 0 }
			return !majorityKeepsRunning(hasVote, peers) && !a.node.CanHandOverVote(keepsRunning)
		}
	}
	return false
}

// livePeers returns the sessions of the other nodes that renew their leases.
func (a *Agent) livePeers() map[string]*store.Session {
	peers := map[string]*store.Session{}
	for node, sess := range a.Sessions() {
		if missesRenewals := sess.Held || sess.Expired; node != a.cfg.Name && !missesRenewals {
			peers[node] = sess
		}
	}
	return peers
}

// majorityKeepsRunning reports whether more than half of the voters are alive and not stopping.
func majorityKeepsRunning(hasVoteByMember map[string]bool, alive map[string]*store.Session) bool {
	voters, running := 0, 0
	for node, hasVote := range hasVoteByMember {
		if !hasVote {
			continue
		}
		voters++
		if alive[node].GetCapacity() > 0 { // 0 for a node that is stopping, or not alive
			running++
		}
	}
	return running > voters/2
}
