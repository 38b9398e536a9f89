package agent

import (
	"context"
	"maps"
	"slices"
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

// isVoteNeeded reports whether this node's stop would keep a peer from committing its results: a peer that
// passes the filter still has attempts, the voters that keep running are not a majority, and no other member
// can take over this node's vote. Only peers that answer count, because the state may still show the attempts
// of nodes that have closed. Until this node's own stop is committed, it does not rely on other voters to stay.
func (a *Agent) isVoteNeeded(filter peerFilter) bool {
	hasVote := a.node.HasVoteByMember()
	sessions := a.Sessions() // read once: this node's stop vouches only for the sessions that were read with it
	peers := a.livePeers(sessions)
	if !hasVote[a.cfg.Name] || !a.anyIsBusy(peers, filter) {
		return false
	}
	peers = a.keepAnswering(peers)
	keepsRunning := func(node string) bool { return peers[node].GetCapacity() > 0 } // 0 if it stops, or is not alive
	isThere := func(node string) bool { return node == a.cfg.Name || peers[node] != nil }
	canCommit := a.node.Status().LeaderID != "" || isMajority(hasVote, isThere)
	if !canCommit || !a.anyIsBusy(peers, filter) {
		return false
	}
	if sessions[a.cfg.Name].GetCapacity() > 0 { // the state lacks this node's stop, so it may lack those of the peers
		return true
	}
	return !isMajority(hasVote, keepsRunning) && !a.node.CanHandOverVote(keepsRunning)
}

// anyIsBusy reports whether a peer that passes the filter has attempts.
func (a *Agent) anyIsBusy(peers map[string]*store.Session, filter peerFilter) bool {
	for node, sess := range peers {
		if filter(sess) && a.node.Load(node, sess.Incarnation) > 0 {
			return true
		}
	}
	return false
}

// OthersGoOn reports whether a majority of the voters runs jobs without this node. It contacts the voters,
// because a node that has closed while it was cut off still looks alive in the state.
func (a *Agent) OthersGoOn() bool {
	hasVote := a.node.HasVoteByMember()
	peers := a.Sessions()
	maps.DeleteFunc(peers, func(node string, sess *store.Session) bool {
		return node == a.cfg.Name || !hasVote[node] || isStopping(sess)
	})
	runs := func(node string) bool { return peers[node] != nil }
	if !isMajority(hasVote, runs) {
		return false
	}
	peers = a.keepAnswering(peers)
	return isMajority(hasVote, runs)
}

// keepAnswering contacts the peers, deletes from the map each peer that does not answer, and returns the map.
func (a *Agent) keepAnswering(peers map[string]*store.Session) map[string]*store.Session {
	answers := a.node.Answering(slices.Collect(maps.Keys(peers)))
	maps.DeleteFunc(peers, func(node string, _ *store.Session) bool { return !answers[node] })
	return peers
}

// livePeers returns the sessions of the other nodes that renew their leases.
func (a *Agent) livePeers(sessions map[string]*store.Session) map[string]*store.Session {
	peers := map[string]*store.Session{}
	for node, sess := range sessions {
		if missesRenewals := sess.Held || sess.Expired; node != a.cfg.Name && !missesRenewals {
			peers[node] = sess
		}
	}
	return peers
}

// isMajority reports whether more than half of the voters match.
func isMajority(hasVoteByMember map[string]bool, matches func(node string) bool) bool {
	voters := 0
	matching := 0
	for node, hasVote := range hasVoteByMember {
		if !hasVote {
			continue
		}
		voters++
		if matches(node) {
			matching++
		}
	}
	return matching > voters/2
}
