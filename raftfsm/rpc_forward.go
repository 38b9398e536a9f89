package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/store"
)

// forwardToLeader lets the leader, which is another node, commit encoded commands. It waits until this node
// has applied them, too, so that callers can read their own writes.
func (n *Node) forwardToLeader(ctx context.Context, a *attempt, body []byte) (results []*Result, index uint64, err error) {
	reply, leader, err := n.askLeaderToWrite(ctx, a, link.Frame{Code: askCommands, Body: body})
	if err == nil {
		results, index, err = resultsIn(reply, string(leader))
	}
	if err != nil {
		return nil, 0, err
	}
	return results, index, n.awaitCommitted(ctx, index)
}

// ErrNotApplied accompanies ErrNoLeader on a node that stops. The commands are committed, but the leader has gone
// before this node could apply them, and their results are not returned.
var ErrNotApplied = errors.New("committed, but not applied on this node")

// awaitCommitted waits until this node has applied an entry that a leader has committed. Raft learns of the commit
// only from a leader. A stopping node does not wait long for a new leader, because the other voters may have closed.
func (n *Node) awaitCommitted(ctx context.Context, index uint64) error {
	hadLeader := true
	for {
		briefly, cancel := context.WithTimeout(ctx, n.cfg.Cluster.heartbeat())
		err := n.fsm.applied.wait(briefly, index)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		hasLeader := n.hasLeader()
		if !hasLeader && !hadLeader && n.isStopping() {
			return fmt.Errorf("%w: %w", ErrNoLeader, ErrNotApplied)
		}
		hadLeader = hasLeader
	}
}

// leaderCheck is how often a node that waits for its leader checks that it still leads.
const leaderCheck = 20 * time.Millisecond

// untilLeaderChanges returns a context that ends when this node stops seeing the given server as the leader.
// A leader that is suspended or cut off keeps its connections open and never answers. Waiting for
// it would block the proposer, also for the next leader.
func (n *Node) untilLeaderChanges(ctx context.Context, leader raft.ServerID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	n.tasks.Go(func() {
		tick := time.NewTicker(leaderCheck)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if _, now := n.raft.LeaderWithID(); now != leader {
				cancel(raft.ErrLeadershipLost)
				return
			}
		}
	})
	return ctx, func() { cancel(nil) }
}

// resultsIn returns the results in a leader's answer to askCommands. It returns Raft's errors, so that the proposer
// treats forwarded and local entries alike.
func resultsIn(f link.Frame, node string) (results []*Result, index uint64, err error) {
	switch f.Code {
	case replyDone:
		return decodeResults(f.Body)
	case replyTryAgain:
		return nil, 0, raft.ErrNotLeader
	case replyDiskFull:
		return nil, 0, fmt.Errorf("%w: on the leader %q: %s", store.ErrDiskFull, node, f.Body)
	case replyRefused:
		return nil, 0, fmt.Errorf("the leader %q cannot read the commands: %s", node, f.Body)
	}
	return nil, 0, fmt.Errorf("%w (%s)", raft.ErrLeadershipLost, f.Body)
}
