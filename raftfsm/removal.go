package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/store"
)

// wasRemoved asks the other nodes whether the cluster has removed this one. Only nodes that reach
// a leader can answer.
func (n *Node) wasRemoved() bool {
	return !n.joining && n.anyAnswers(stageNotMember) // with an empty log, it may not have been added yet
}

// anyAnswers reports whether some other node says that about this one.
func (n *Node) anyAnswers(s stage) bool {
	return slices.ContainsFunc(n.askPeers(askStage, nil), func(reply frame) bool { return reply.stage() == s })
}

// mayRejoin reports whether a starting node that is no member asks to become one, with the log that it has.
// An ephemeral node does, because a restart of its container takes long enough to be removed. So does one
// that discovers its peers and was stopped on its way in, before it had a session.
func (n *Node) mayRejoin() bool {
	if c := n.cfg.Cluster; c.Ephemeral || !c.discovers() {
		return c.Ephemeral
	}
	var session *store.Session
	err := n.st.View(func(r *store.Reader) (err error) {
		session, err = r.Session(n.id)
		return err
	})
	return err == nil && session == nil
}

// watchRemoval stops the node if it was removed while it could not reach the others. It asks them
// when there has been no leader for a while. If that lasts, it logs that a person must act.
func (n *Node) watchRemoval() {
	const leasesUntilLost = 6
	var majorityLost lasting.Condition
	ticker := time.NewTicker(n.cfg.Cluster.lease())
	defer ticker.Stop()
	for leaderlessTicks := 0; ; {
		select {
		case <-ticker.C:
		case <-n.closing:
			return
		}
		if _, leader := n.raft.LeaderWithID(); leader != "" || n.fsm.stopped() != nil {
			if leaderlessTicks = 0; leader != "" {
				majorityLost.End(n.log, "chronos: the cluster has a leader again")
			}
			continue
		}
		leaderlessTicks++
		if leaderlessTicks > 1 && n.wasRemoved() { // a single tick may fall into an ordinary election
			n.fsm.stop(n.removedError())
			return
		}
		if leaderlessTicks >= leasesUntilLost {
			majorityLost.Error(n.log, "chronos: no majority; nothing runs until more voters are back, or you recover the cluster",
				"voters", n.HasVoteByMember(), "see", "docs/cluster.md#recover-from-a-lost-majority")
		}
	}
}

// removedError is the error of a removed node.
func (n *Node) removedError() error {
	return fmt.Errorf("%w: start node %q with an empty directory to join again", ErrRemoved, n.id)
}

// Remove removes a member from the cluster permanently. Its attempts are recovered when its lease
// expires, or at once if the member is down already. While there is no leader, Remove tries again
// for Config.LeaderTimeout, unless ctx ends or the node closes.
func (n *Node) Remove(ctx context.Context, node string) error {
	began := time.Now()
	for wait := retryMin; ; wait = min(2*wait, retryMax) {
		err := n.removeOnce(ctx, node)
		if !errors.Is(err, ErrNoLeader) || time.Since(began) >= n.cfg.LeaderTimeout {
			return err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-n.closing:
			return ErrClosed
		}
	}
}

// removeOnce removes a member if this node leads, and asks the leader otherwise. A leader cannot
// remove itself: it transfers leadership and returns ErrNoLeader, so that the caller tries again.
func (n *Node) removeOnce(ctx context.Context, node string) error {
	if n.IsLeader() {
		if node == n.id {
			return errors.Join(ErrNoLeader, n.TransferLeadership())
		}
		return n.changeSeats(func() error { return n.removeLocked(node) })
	}
	_, leader := n.raft.LeaderWithID()
	if leader == "" || n.commandClient == nil {
		return ErrNoLeader
	}
	ctx, cancel := n.untilLeaderChanges(ctx, leader)
	defer cancel()
	f, _, err := n.commandClient.ask(ctx, string(leader), askRemove, []byte(node))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	case f.code == replyDone:
		return nil
	case f.code == replyRefused:
		return errors.New(string(f.body))
	case len(f.body) > 0: // the leader has tried, and says why it failed
		return fmt.Errorf("%w: node %q answered: %s", ErrNoLeader, leader, f.body)
	}
	return ErrNoLeader
}
