package raftfsm

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// letDepart notes on the leader that a node is closing, and finds another voter for it. decide gets the
// standing of all members afterwards.
func (n *Node) letDepart(node string, decide func([]standing) (mayClose bool)) (mayClose bool, err error) {
	err = n.changeSeats(func() error {
		d := n.seats.departures[node]
		if d.lastAsked, d.gone = time.Now(), false; d.began.IsZero() {
			d.began = d.lastAsked
		}
		n.seats.departures[node] = d
		if err := n.adjustSeats(); err != nil {
			return err
		}
		members := n.standings()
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

// answerDeparture tells a follower whether it may close. An ephemeral one may when it is removed. Any other
// may when it has no vote, or when no member could take that over.
func (srv *rpcServer) answerDeparture(from string) (code byte, answer []byte) {
	if !srv.leads() {
		return replyTryAgain, nil
	}
	mayClose, err := srv.node.letDepart(from, func(members []standing) bool {
		i := slices.IndexFunc(members, func(m standing) bool { return m.node == from })
		return i < 0 || !members[i].ephemeral && (!members[i].voter || !slices.ContainsFunc(members, standing.mayGetVote))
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
	couldTakeVote := func(s raft.Server) bool {
		return s.Suffrage != raft.Voter && storage.SeatOf(s).Traits.Has(storage.Managed)
	}
	if c.Ephemeral || c.traits() != "" && slices.ContainsFunc(n.configuration().Servers, couldTakeVote) {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		left := make(chan bool, 1)
		n.tasks.Go(func() { left <- n.handOver(ctx, limit) }) // Raft's calls have no context; they end with Close
		select {
		case ok := <-left:
			if n.left.Store(ok && c.Ephemeral); ok {
				return false
			}
		case <-ctx.Done():
		}
		return c.Ephemeral && n.isMember(n.id)
	}
	if err := n.TransferLeadership(); err != nil {
		n.log.Info("chronos: cannot transfer leadership; the others elect a leader", "error", err)
	}
	return false
}

// CanHandOverVote reports whether the members that keep running will be a majority of the voters once this one
// and those like it have departed, because the leader gives their votes away, or drops them.
func (n *Node) CanHandOverVote(keepsRunning func(node string) bool) bool {
	if !n.cfg.Cluster.traits().Has(storage.Managed) {
		return false
	}
	heirs, lasting := 0, 0 // who can have a vote afterwards, and how many votes there are at least
	for _, s := range n.configuration().Servers {
		traits, votes, runs := storage.SeatOf(s).Traits, s.Suffrage == raft.Voter, keepsRunning(string(s.ID))
		if runs && (votes || traits.Has(storage.Managed)) {
			heirs++
		}
		if votes && (runs || !traits.Has(storage.Ephemeral)) {
			lasting++
		}
	}
	return heirs > lasting/2
}

// handOver repeats the steps of a departure, and reports whether the leader has let this node go. It gives up
// if no leader answers for longer than an election takes.
func (n *Node) handOver(ctx context.Context, limit time.Duration) bool {
	began := time.Now()
	for lastAnswer := began; n.Err() == nil && time.Since(lastAnswer) < 5*n.cfg.Cluster.heartbeat(); {
		if _, leader := n.raft.LeaderWithID(); n.IsLeader() {
			if isLast := n.stepDown(time.Since(began) > limit/3); isLast {
				return false
			}
			lastAnswer = time.Now()
		} else if leader != "" && string(leader) != n.id {
			asking, cancel := n.untilLeaderChanges(ctx, leader)
			reply, _, err := n.controlClient.ask(asking, string(leader), askDepart, nil)
			cancel()
			switch {
			case err != nil:
			case reply.code == replyDone:
				return true
			case reply.code == replyRefused: // the leader runs an older release
				return !n.cfg.Cluster.Ephemeral || n.Remove(ctx, n.id) == nil
			default:
				lastAnswer = time.Now()
			}
		}
		select {
		case <-time.After(departEvery):
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// stepDown is one step of a leader's departure. It gives votes to the members that replace it, and then
// makes a voter that stays the leader. In a hurry it does not wait for more voters than one. It reports
// whether nobody is left who could lead.
func (n *Node) stepDown(hurry bool) (isLast bool) {
	var successor string
	isLast, err := n.letDepart(n.id, func(members []standing) bool {
		sparesFollow := slices.ContainsFunc(members, standing.mayGetVote)
		i := slices.IndexFunc(members, func(m standing) bool { return m.stays() && m.confirmed })
		if i >= 0 && (hurry || !sparesFollow || count(members, standing.stays) >= n.cfg.Cluster.voters()) {
			successor = members[i].node
		}
		othersWait := slices.ContainsFunc(members, func(m standing) bool { return !m.self && m.present && m.ephemeral && m.leaving })
		return !sparesFollow && !othersWait && !slices.ContainsFunc(members, standing.stays)
	})
	if successor != "" && err == nil {
		err = n.TransferLeadershipTo(successor)
	}
	if err != nil {
		n.log.Debug("chronos: cannot transfer leadership", "error", err)
	}
	return isLast
}
