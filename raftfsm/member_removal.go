package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// wasRemoved asks the other nodes whether the cluster has removed this one. Only nodes that reach
// a leader can answer.
func (n *Node) wasRemoved() bool {
	if n.seats.replaced.Load() {
		return true
	}
	return !n.joining && n.anyAnswers(stageNotMember) // with an empty log, it may not have been added yet
}

// anyAnswers asks the other nodes for the stage of this node, and reports whether any of them answers s.
func (n *Node) anyAnswers(s stage) bool {
	return slices.ContainsFunc(n.askPeers(askStage, nil), func(reply link.Frame) bool { return stageIn(reply) == s })
}

// mayRejoin reports whether a starting node that is no member asks to join with the log that it has. An ephemeral
// node does, because the leader removes it during a restart of its container. So does a node that discovers its
// peers, and was stopped while it joined, before it had a session. The leader refuses a node that a person has
// removed.
func (n *Node) mayRejoin() bool {
	if n.seats.barred.Load() || n.seats.replaced.Load() {
		return false
	}
	if n.cfg.Cluster.Ephemeral {
		return true
	}
	if !n.cfg.Cluster.discovers() {
		return false
	}
	session, err := n.sessionOf(n.id)
	return err == nil && session == nil
}

// watchRemoval finds out whether this node was removed while it could not reach the others. It asks them
// when there has been no leader for a while. If that lasts, it logs that a person must act.
func (n *Node) watchRemoval() {
	const checksPerLease, leasesUntilLost = 5, 6
	var majorityLost logonce.Condition
	var orphan orphanWatch
	lease := n.cfg.Cluster.lease()
	hadLeader := time.Now()
	askedAt := time.Now()
	for {
		select {
		case <-aligned.Next(lease / checksPerLease):
		case <-n.closing:
			return
		}
		if n.hasLeader() {
			hadLeader = time.Now()
			n.seats.replaced.Store(false) // a leader accepts this node, so the report that it was replaced was wrong
			majorityLost.End(n.log, "chronos: the cluster has a leader again")
			continue
		}
		if n.fsm.stopped() != nil {
			hadLeader = time.Now()
			continue
		}
		mayComeBack := n.tryToRejoin()
		leaderless := time.Since(hadLeader)
		// An ordinary election takes less than a lease.
		if !mayComeBack && leaderless > lease && time.Since(askedAt) >= lease {
			askedAt = time.Now()
			if n.wasRemoved() {
				n.fsm.stop(n.acceptRemoval())
				return
			}
		}
		orphan.check(context.Background(), n, leaderless)
		if leaderless >= leasesUntilLost*lease && !n.othersHaveLeader() {
			majorityLost.Error(n.log, "chronos: no majority; nothing runs until more voters are back, or you recover the cluster",
				"voters", n.HasVoteByMember(), "advice", `start the missing voters; if they are gone for good, keep this node running, and run "chronos recover"`,
				"see", "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum")
		}
	}
}

// tryToRejoin asks the cluster to take this node back if it is ephemeral, because the leader may have removed it for
// its silence. It reports whether the node is back, or may still come back.
func (n *Node) tryToRejoin() (mayComeBack bool) {
	if !n.cfg.Cluster.Ephemeral || n.seats.replaced.Load() {
		return false
	}
	if n.leaving.Load() {
		return true // it has asked for its removal
	}
	// Each request is a sign of life. A member that no leader can reach must fall silent, so that it loses its vote.
	if time.Since(n.seats.rejoinedAt) < n.cfg.Cluster.lease() {
		return true
	}
	err := n.askAllForSeat(n.seatRequest(joinWithoutVote))
	if err == nil {
		n.seats.rejoinedAt = time.Now()
	}
	return !errors.Is(err, ErrRemoved)
}

// checkReturn decides on the leader whether a node may join. A node that a person has removed may join only without
// state, and is then no longer barred. The caller holds the lock of the seats.
func (n *Node) checkReturn(node string, hasState bool) error {
	barred := storage.BarredOf(n.configuration())
	switch {
	case barred.Has(node) && hasState:
		return ErrRemoved
	case barred.Has(node):
		return n.writeBarred(barred.Without(node))
	case hasState:
		n.log.Info("chronos: a former member joins again", "node", node)
	}
	return nil
}

// writeBarred puts a list of barred nodes into the seat of this leader. The caller holds the lock of the seats.
func (n *Node) writeBarred(barred storage.Barred) error {
	seat, _ := n.seatOf(n.id)
	if seat.Barred == barred {
		return nil
	}
	seat.Barred = barred
	if err := n.writeSeat(seat, raft.Voter); err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return nil
}

// acceptRemoval returns the error of a removed node. An ephemeral one abandons its directory, unless another process
// has its name: with an empty directory, it could take that process's place.
func (n *Node) acceptRemoval() error {
	err := fmt.Errorf("%w: start node %q with an empty directory to join again", ErrRemoved, n.id)
	if !n.cfg.Cluster.Ephemeral || n.seats.replaced.Load() {
		return err
	}
	n.abandonDirectory("the cluster has gone on without this node")
	return fmt.Errorf("%w; this node is ephemeral, so its next start moves its files to quarantine by itself", err)
}

// Remove removes a node from the cluster permanently: it cannot come back with its state, also if it is no member
// at the moment. Its attempts are recovered when its lease expires, or at once if it is down already. While there is
// no leader, Remove tries again for Config.LeaderTimeout, unless ctx ends or the node closes. The error is ErrRefused
// if the voters that would remain have no majority that answers.
func (n *Node) Remove(ctx context.Context, node string) error {
	var a *attempt
	var mayBeRemoved bool
	began := time.Now()
	backoff := sleep.Backoff{First: retryMin, Max: retryMax}
	for {
		a = a.next(func() bool { return ctx.Err() == nil })
		err := n.removeOnce(ctx, a, node)
		mayBeRemoved = mayBeRemoved || errors.Is(err, raft.ErrLeadershipLost)
		if errors.Is(err, ErrNoLeader) && time.Since(began) < n.cfg.LeaderTimeout {
			select {
			case <-time.After(backoff.Next()):
				continue
			case <-ctx.Done():
				err = errors.Join(err, ctx.Err())
			case <-n.closing:
				err = ErrClosed
			}
		}
		if err == nil {
			return nil
		}
		if mayBeRemoved {
			err = uncertain(err)
		}
		return a.failAfterPermits(ctx, err)
	}
}

// barAndRemove removes a node for good, on the leader. The caller holds the lock of the seats.
func (n *Node) barAndRemove(node string) error {
	if err := n.writeBarred(storage.BarredOf(n.configuration()).With(node)); err != nil {
		return err
	}
	return n.removeLocked(node)
}

// removeAsLeader removes a member, unless check fails when its turn has come. A leader cannot
// remove itself: it transfers leadership and returns ErrNoLeader, so that the caller tries again.
func (n *Node) removeAsLeader(ctx context.Context, node string, check func() error) error {
	if node == n.id {
		if err := check(); err != nil {
			return err
		}
		return errors.Join(ErrNoLeader, n.TransferLeadership())
	}
	return n.changeSeats(func() error {
		// Check again with the lock, because another removal may have come first. Wait only briefly for silent
		// voters, because all other changes of the members wait for the lock.
		if n.HasVoteByMember()[node] {
			if err := n.checkRemoval(ctx, node, n.askTimeout()); err != nil {
				return err
			}
		}
		if err := check(); err != nil {
			return err
		}
		return n.barAndRemove(node)
	})
}

// removeOnce removes a member if this node leads, and asks the leader otherwise.
func (n *Node) removeOnce(ctx context.Context, a *attempt, node string) error {
	if n.IsLeader() {
		return n.removeAsLeader(ctx, node, ctx.Err)
	}
	f, leader, err := n.askLeaderToWrite(ctx, a, link.Frame{Code: askRemove, Body: []byte(node)})
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	case f.Code == replyDone:
		return nil
	case f.Code == replyRefused:
		return refusal(f.Body)
	case len(f.Body) > 0: // the leader has tried, and says why it failed
		return fmt.Errorf("%w: node %q answered: %s", ErrNoLeader, leader, f.Body)
	}
	return ErrNoLeader
}

// CheckRemoval returns nil if a majority of the voters that would remain without a member answers. Otherwise the
// removal could never be committed, and would stop the cluster: the error is then ErrRefused, or ErrNoLeader if the
// majority is lost already. It waits up to Config.LeaderTimeout for voters that are silent.
func (n *Node) CheckRemoval(ctx context.Context, member string) error {
	return n.checkRemoval(ctx, member, n.cfg.LeaderTimeout)
}

// checkRemoval returns nil if a majority of the voters that would remain without a member answers within timeout.
// CheckRemoval describes the errors.
func (n *Node) checkRemoval(ctx context.Context, member string, timeout time.Duration) error {
	var others []string
	hasVote := n.HasVoteByMember()
	for node, voter := range hasVote {
		if voter && node != n.id {
			others = append(others, node)
		}
	}
	answering := map[string]bool{n.id: true}
	if hasMajority(hasVote, answering, member) {
		return nil
	}
	for s := range n.askSurvivors(ctx, others, timeout) {
		answering[s.Node] = s.canVote()
		if hasMajority(hasVote, answering, member) {
			return nil
		}
	}
	if err := cmp.Or(ctx.Err(), n.Err()); err != nil {
		return err
	}
	silent := quoted(silentVoters(hasVote, answering))
	if hasMajority(hasVote, answering, "") {
		return refusef("without %q, the cluster would have no majority, because of the silent voters %s; bring these back, or remove them first",
			member, silent)
	}
	return fmt.Errorf("%w: a removal needs a majority, and the voters %s do not answer; bring them back, or give them up with \"chronos recover\"",
		ErrNoLeader, silent)
}
