package raftfsm

import (
	"context"
	"fmt"
	"time"
)

// Several steps of a stop wait for a leader, because an election may be under way. A node that reaches nobody would
// spend the few seconds that its platform allows on these waits, and not on its last backup.

// cutOffFor is for how many heartbeat timeouts a node counts as cut off after no other node has answered it.
const cutOffFor = 5

var errCutOff = fmt.Errorf("%w: this node stops, and no other answers", ErrNoLeader)

// UntilCutOff returns a context that also ends when this node stops, has no leader, and reaches no other node.
func (n *Node) UntilCutOff(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if n.cfg.Cluster != nil && n.isOpen.Load() {
		n.tasks.Go(func() {
			for !n.isCutOff() {
				if n.sleep(ctx, 2*departEvery) != nil {
					return
				}
			}
			cancel(errCutOff)
		})
	}
	return ctx, func() { cancel(nil) }
}

// wasCutOff reports whether isCutOff has just been true, and there is still no leader.
func (n *Node) wasCutOff() bool {
	at := n.cutOffAt.Load()
	return at != nil && time.Since(*at) < cutOffFor*n.cfg.Cluster.heartbeat() && !n.hasLeader()
}

// isCutOff reports whether this node stops, has no leader, and gets no answer within a heartbeat timeout.
func (n *Node) isCutOff() bool {
	if _, needed := n.otherVoters(); needed == 0 || n.hasLeader() || !n.isStopping() {
		return false
	}
	if n.wasCutOff() {
		return true
	}
	ask := func(ctx context.Context, node string) error { return askIfAlive(ctx, n.controlClient, node) }
	for _, err := range n.askEach(n.otherNodes(), n.lag.StretchDial(n.cfg.Cluster.heartbeat()), ask) {
		if err == nil {
			return false
		}
	}
	now := time.Now()
	n.cutOffAt.Store(&now)
	return n.wasCutOff()
}
