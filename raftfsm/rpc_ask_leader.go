package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

const (
	// extendEvery is how often a node extends the permit of a request that has no answer yet.
	extendEvery = 500 * time.Millisecond
	// silenceMin is how long an attempt waits for a sign of the leader, even if its callers have waited long before.
	silenceMin = 2 * extendEvery
)

// silentLeader is the error of an attempt whose leader answers nothing, although its heartbeats may arrive.
type silentLeader struct{ since time.Time }

func (silentLeader) Error() string { return "the leader does not answer" }

// askLeaderToWrite sends the leader a question that changes something, with a permit. The error is errWithdrawn,
// errLate or raft.ErrNotLeader if the leader does not carry it out, and raft.ErrLeadershipLost if it may.
func (n *Node) askLeaderToWrite(ctx context.Context, a *attempt, question link.Frame) (reply link.Frame, leader raft.ServerID, err error) {
	_, leader = n.raft.LeaderWithID()
	if leader == "" || string(leader) == n.id { // it may be elected, and not lead yet
		return reply, leader, raft.ErrNotLeader
	}
	ctx, cancel := n.untilLeaderChanges(ctx, leader)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	n.tasks.Go(func() { giveUp(n.extendUntilSilence(ctx, leader, a)) })
	reply, sent, err := n.sendPermitted(ctx, leader, a, question)
	a.finish(err != nil && sent)
	if silent, ok := errors.AsType[silentLeader](context.Cause(ctx)); ok && err != nil {
		n.leaderReading.Store(nil) // so that the next attempts grant no permit, whose end their callers would wait for
		return reply, leader, fmt.Errorf("%w (%w)", raftErrorFor(sent), silent)
	}
	switch {
	case errors.Is(err, errWithdrawn):
		return reply, leader, err
	case err != nil:
		return reply, leader, fmt.Errorf("%w (%v)", raftErrorFor(sent), err)
	case reply.Code == replyLate:
		a.noteLate()
		return reply, leader, errLate
	}
	return reply, leader, nil
}

// raftErrorFor returns Raft's error for a request without an answer, so that the proposer treats forwarded and local
// entries alike.
func raftErrorFor(sent bool) error {
	if sent {
		return raft.ErrLeadershipLost
	}
	return raft.ErrNotLeader
}

// sendPermitted sends a question once. It first asks for the leader's time, unless a recent answer has told it. sent
// reports whether the question may have arrived.
func (n *Node) sendPermitted(ctx context.Context, leader raft.ServerID, a *attempt, question link.Frame) (reply link.Frame, sent bool, err error) {
	reading := n.recentReading(leader)
	if reading == nil {
		if _, _, err := n.askTimed(ctx, n.commandClient, leader, permit{}, link.Frame{Code: askOnlyTime}); err != nil {
			return reply, false, err
		}
		if reading = n.recentReading(leader); reading == nil {
			return link.Frame{Code: replyTryAgain}, false, nil
		}
	}
	p, err := n.grant(a, reading)
	switch {
	case err != nil:
		return reply, false, err
	case reading.isOlder:
		return n.commandClient.Ask(ctx, string(leader), question.Code, question.Body)
	}
	return n.askTimed(ctx, n.commandClient, leader, p, question)
}

// grant allows for a starved process, but not for a long Heartbeat: callers would wait for that permit beyond their contexts.
func (n *Node) grant(a *attempt, reading *leaderReading) (permit, error) {
	return a.grant(reading, n.lag.Stretch(time.Second))
}

// recentReading returns nil unless this node has lately read the stopwatch of this leader, in the present term.
func (n *Node) recentReading(leader raft.ServerID) *leaderReading {
	r := n.leaderReading.Load()
	if r == nil || r.leader != leader || r.shows.term != n.raft.CurrentTerm() || time.Since(r.arrived) > readingLasts {
		return nil
	}
	return r
}

// askTimed sends a question with a permit, and notes the leader's time in the answer.
func (n *Node) askTimed(ctx context.Context, client *link.Client, leader raft.ServerID, p permit, question link.Frame) (reply link.Frame, sent bool, err error) {
	term := n.raft.CurrentTerm()
	reply, sent, err = client.Ask(ctx, string(leader), askPermitted, encodePermitted(p, question))
	switch {
	case err != nil:
	case reply.Code == replyRefused: // it does not know the question
		n.leaderReading.Store(&leaderReading{leader: leader, shows: leaderTime{term: term}, arrived: time.Now(), isOlder: true})
		reply = link.Frame{Code: replyTryAgain}
	case reply.Code == replyTimed:
		var shows leaderTime
		if shows, reply, err = decodeTimed(reply.Body); err == nil {
			n.leaderReading.Store(&leaderReading{leader: leader, shows: shows, arrived: time.Now()})
		}
	}
	return reply, sent, err
}

// extendUntilSilence extends the permit of an attempt until ctx ends, or until the leader has answered nothing for
// Config.LeaderTimeout. That tells a leader that is out of reach from one that is only slow.
func (n *Node) extendUntilSilence(ctx context.Context, leader raft.ServerID, a *attempt) error {
	patience := func() time.Duration { // enough to replace a dead connection
		return n.lag.Stretch(max(n.cfg.LeaderTimeout, 5*n.cfg.Cluster.askTimeout()))
	}
	var silence time.Duration // counted in ticks, so that the time in which this process is frozen does not count
	if !a.leaderlessSince.IsZero() {
		silence = min(time.Since(a.leaderlessSince), n.cfg.LeaderTimeout-silenceMin)
	}
	var isAsking, hasAnswered atomic.Bool
	tick := time.NewTicker(extendEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		if silence += extendEvery; hasAnswered.Swap(false) {
			silence = 0
		}
		if silence >= patience() {
			return silentLeader{since: time.Now().Add(-silence)}
		}
		if !isAsking.Swap(true) {
			n.tasks.Go(func() {
				defer isAsking.Store(false)
				if n.extend(ctx, leader, a) == nil {
					hasAnswered.Store(true)
				}
			})
		}
	}
}

// extend sends the leader a new permit for an attempt, on the connection that no large request blocks. If a caller
// has stopped waiting, it only checks that the leader answers.
func (n *Node) extend(ctx context.Context, leader raft.ServerID, a *attempt) error {
	if err := n.controlClient.Connect(ctx, string(leader)); err != nil { // a permit that cannot leave would delay the failure
		return err
	}
	var p permit
	if reading := n.recentReading(leader); reading != nil {
		p, _ = n.grant(a, reading)
	}
	_, _, err := n.askTimed(ctx, n.controlClient, leader, p, link.Frame{Code: askOnlyTime})
	return err
}
