package raftfsm

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/votes"
)

// A node leaves in two steps. When its stop begins, it asks the leader to mark its seat as stopping, so that every
// later leader knows it, too. Its leadership and its vote then go to members that keep running, so a kill costs the
// cluster neither. It stays a member, so that it can commit the results of its attempts. When it closes, it asks the
// leader whether it may go.

// BeginStop tells the cluster that this node may end within limit, or at any time if limit is 0. The node hands over
// its leadership and its vote in the background. If it still runs after limit, it no longer counts as stopping.
func (n *Node) BeginStop(limit time.Duration) {
	var ends time.Time
	if limit > 0 {
		ends = time.Now().Add(limit)
	}
	n.seats.stopEnds.Store(&ends)
	n.seats.wakeUp()
}

// EndStop undoes BeginStop.
func (n *Node) EndStop() {
	if n.seats.stopEnds.Swap(nil) != nil {
		n.seats.wakeUp()
	}
}

// isStopping reports whether BeginStop is in force.
func (n *Node) isStopping() bool {
	ends := n.seats.stopEnds.Load()
	return ends != nil && (ends.IsZero() || time.Now().Before(*ends))
}

// yieldIfStopping transfers the leadership of a node that drains, if a voter stays. The caller holds the lock of
// the seats.
func (n *Node) yieldIfStopping() error {
	if !n.isStopping() || n.leaving.Load() {
		return nil
	}
	members := n.memberStates()
	if !slices.ContainsFunc(members, func(m votes.Member) bool { return m.Self && m.Stopping }) {
		return nil
	}
	if successor := n.successorAmong(members); successor != "" {
		return n.transferTo(successor)
	}
	return nil
}

// letDepart notes on the leader that a node is closing, and finds another voter for it. It then calls decide with
// all members, and returns its answer.
func (n *Node) letDepart(node string, decide func([]votes.Member) (mayClose bool)) (mayClose bool, err error) {
	err = n.changeSeats(func() error {
		// While a node waits, the others may have gone without telling this leader.
		if _, waits := n.seats.departures[node]; !waits {
			n.seats.noteDeparture()
		} else if time.Since(n.seats.liveness.at) > n.cfg.Cluster.heartbeat() {
			n.checkLivenessOfVoters()
		}
		d := departure{lastAsked: time.Now()}
		n.seats.departures[node] = d
		if err := n.adjustSeats(); err != nil {
			return err
		}
		members := n.memberStates()
		if len(members) == 0 {
			return ErrNoLeader
		}
		mayClose = decide(members)
		d.gone = mayClose && node != n.id
		n.seats.departures[node] = d
		return nil
	})
	return mayClose, err
}

// answerDeparture tells a follower whether it may close. An ephemeral follower may close once it is removed. Any
// other may close when it has no vote, or when no member could take its vote over.
func (srv *rpcServer) answerDeparture(from string) (code byte, answer []byte) {
	if !srv.leads() {
		return replyTryAgain, nil
	}
	mayClose, err := srv.node.letDepart(from, func(members []votes.Member) bool {
		i := slices.IndexFunc(members, func(m votes.Member) bool { return m.Node == from })
		if i < 0 {
			return true
		}
		if members[i].Ephemeral {
			return false
		}
		return !members[i].Voter || !slices.ContainsFunc(members, votes.Member.MayGetVote)
	})
	if err != nil || !mayClose {
		return replyTryAgain, nil
	}
	return replyDone, nil
}

// departEvery is how often a closing node asks whether it may go.
const departEvery = 25 * time.Millisecond

// Depart prepares the node for Close, within limit. It hands over leadership and, if the leader decides who
// votes, its vote. An ephemeral node leaves the cluster, unless it is the last voter. Call Depart when the
// node has stopped renewing its lease. It reports whether an ephemeral node has found no successor, and so may
// have the last copy of the state.
func (n *Node) Depart(limit time.Duration) (mayBeLast bool) {
	c := n.cfg.Cluster
	n.leaving.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	ctx, stopWatching := n.UntilCutOff(ctx)
	defer stopWatching()
	defer n.waitForFollowers(ctx)
	left := make(chan bool, 1)
	n.tasks.Go(func() { left <- n.handOver(ctx, limit) }) // Raft's calls have no context; they end with Close
	select {
	case ok := <-left:
		n.left.Store(ok && c.Ephemeral)
	case <-ctx.Done():
	}
	if !c.Ephemeral || n.left.Load() || !n.isMember(n.id) {
		return false
	}
	return !n.seats.abandoned.Load() && !n.hasNothingToKeep()
}

// waitForFollowers waits for a moment if this node has ever led. Followers learn of a commit only with the next
// message, and of their removal when they ask again. Followers that close at the same time may never get another
// leader.
func (n *Node) waitForFollowers(ctx context.Context) {
	if !n.leadership.hasLed() {
		return
	}
	_ = sleep.For(ctx, 2*n.cfg.CommitTimeout+2*departEvery) // Raft sends the next message within two CommitTimeouts
}

// CanHandOverVote reports whether the members that keep running will be a majority of the voters after all other
// members have departed. The leader gives the votes of departing members away, or drops them if the members are
// ephemeral.
func (n *Node) CanHandOverVote(keepsRunning func(node string) bool) bool {
	if !n.cfg.Cluster.traits().Has(storage.Managed) {
		return false
	}
	possibleVoters := 0 // the members that keep running, and vote or may get a vote
	remainingVotes := 0 // the votes that the leader does not drop
	for _, s := range n.configuration().Servers {
		traits := storage.SeatOf(s).Traits
		isVoter := s.Suffrage == raft.Voter
		runs := keepsRunning(string(s.ID))
		if runs && (isVoter || traits.Has(storage.Managed)) {
			possibleVoters++
		}
		if isVoter && (runs || !traits.Has(storage.Ephemeral)) {
			remainingVotes++
		}
	}
	return possibleVoters > remainingVotes/2
}

// handOver repeats the steps of a departure, and reports whether the leader has let this node go. It gives up
// if no leader answers for longer than an election takes.
func (n *Node) handOver(ctx context.Context, limit time.Duration) bool {
	c := n.cfg.Cluster
	if n.keepsSeatWhileClosed() {
		if err := n.TransferLeadership(); err != nil {
			n.log.Info("chronos: cannot transfer leadership; the others elect a leader", "error", err)
		}
		return true
	}
	began := time.Now()
	lastAnswer := began
	for n.Err() == nil && time.Since(lastAnswer) < 5*c.heartbeat() {
		if n.IsLeader() {
			hurry := time.Since(began) > limit/3
			if n.departAsLeader(hurry) {
				return false // nobody is left who could lead
			}
			lastAnswer = time.Now()
		} else {
			switch n.askLeaderToDepart(ctx) {
			case replyDone:
				return true
			case replyTryAgain:
				lastAnswer = time.Now()
			}
		}
		if sleep.For(ctx, departEvery) != nil {
			return false
		}
	}
	return false
}

// keepsSeatWhileClosed reports whether this node stays a member as it is. It does if it comes back with its directory,
// and no other member could take over its vote.
func (n *Node) keepsSeatWhileClosed() bool {
	c := n.cfg.Cluster
	couldTakeVote := func(s raft.Server) bool {
		return s.Suffrage != raft.Voter && storage.SeatOf(s).Traits.Has(storage.Managed)
	}
	return !c.Ephemeral && (c.traits() == "" || !slices.ContainsFunc(n.configuration().Servers, couldTakeVote))
}

// askLeaderToDepart asks once whether this follower may close, and returns the kind of the answer, 0 if there
// is none. A node that was removed while it departs hears of no new leader, and perhaps not even of its removal. So
// when its leader has fallen silent, it asks all members.
func (n *Node) askLeaderToDepart(ctx context.Context) (code byte) {
	members := n.HasVoteByMember()
	if _, member := members[n.id]; !member {
		return replyDone
	}
	if _, leader := n.raft.LeaderWithID(); leader != "" && string(leader) != n.id {
		asking, cancel := n.untilLeaderChanges(ctx, leader)
		defer cancel()
		reply, _, _ := n.controlClient.Ask(asking, string(leader), askDepart, nil)
		code = reply.Code
	}
	if code == replyDone || time.Since(n.raft.LastContact()) < 2*n.cfg.CommitTimeout {
		return code
	}
	delete(members, n.id)
	ask := func(ctx context.Context, node string) error {
		reply, _, _ := n.controlClient.Ask(ctx, node, askDepart, nil)
		return unlessDone(reply)
	}
	for _, err := range n.askEach(slices.Collect(maps.Keys(members)), n.cfg.Cluster.heartbeat(), ask) {
		if err == nil {
			return replyDone
		}
	}
	return code
}

// departAsLeader takes one step of a leader's departure, and reports whether nobody is left who could lead. It gives
// votes to the members that replace the leader, and then transfers the leadership to a voter that stays. With hurry, it
// does not wait until the cluster has all its voters, and accepts a successor that drains.
func (n *Node) departAsLeader(hurry bool) (isLast bool) {
	var transferErr error
	isLast, err := n.letDepart(n.id, func(members []votes.Member) bool {
		sparesFollow := slices.ContainsFunc(members, votes.Member.MayGetVote)
		successor := n.successorAmong(members)
		if successor == "" && hurry {
			successor = n.successorAmong(votes.WithoutStops(members))
		}
		awaitsVoters := sparesFollow && votes.Count(members, votes.Member.StillVotes) < n.cfg.Cluster.voters()
		if successor != "" && (hurry || !awaitsVoters) {
			transferErr = n.transferBeforeClose(successor)
		}
		othersWait := slices.ContainsFunc(members, func(m votes.Member) bool { return !m.Self && m.Present && m.Ephemeral && m.Leaving })
		return !sparesFollow && !othersWait && !slices.ContainsFunc(members, votes.Member.StillVotes)
	})
	if err = cmp.Or(err, transferErr); err != nil {
		n.log.Debug("chronos: cannot transfer leadership", "error", err)
	}
	return isLast
}

// transferBeforeClose transfers the leadership of a node that closes. It first marks the node's seat as closing,
// because a successor that closes, too, would otherwise hand the leadership back. The caller holds the lock of the
// seats.
func (n *Node) transferBeforeClose(successor string) error {
	if seat, _ := n.seatOf(n.id); !seat.Traits.Has(storage.Closing) {
		seat.Traits += storage.Closing
		if err := n.writeSeat(seat, raft.Voter); err != nil {
			return err
		}
	}
	return n.transferTo(successor)
}
