package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// A network can deliver a request long after its sender has given up, and so undo later writes. So a request that
// writes comes with a permit, which says until when the leader may hand it to Raft. That time is on the leader's own
// stopwatch, so the nodes' clocks need not agree. The sender extends the permit for as long as its callers wait, so a
// slow link or a long queue does no harm. It reports a failure only when the permit has ended (rpc_attempt.go).
//
// Once Raft has an entry, its place is fixed: it is committed before all later ones, or never.

const (
	// permitMax is the longest time for which a sender grants a permit.
	permitMax = time.Minute

	leaderTimeBytes = 16
	permitBytes     = leaderTimeBytes + 16
)

var errLate = errors.New("the request has reached the leader too late")

// leaderTime is a time on the stopwatch of the node that leads in a term.
type leaderTime struct {
	term    uint64
	elapsed time.Duration
}

// A permit lets a leader carry out one attempt to send a request.
type permit struct {
	until   leaderTime
	request uint64 // random, and the same in all attempts
	attempt uint64 // from 0; an attempt ends the permits of the earlier ones
}

func (t leaderTime) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, t.term), uint64(t.elapsed))
}

func leaderTimeIn(b []byte) leaderTime {
	return leaderTime{binary.BigEndian.Uint64(b), time.Duration(binary.BigEndian.Uint64(b[8:]))}
}

// encodePermitted returns the body of askPermitted: a permit, and the code and body of the question that it is for.
func encodePermitted(p permit, question link.Frame) []byte {
	b := p.until.appendTo(make([]byte, 0, permitBytes+1+len(question.Body)))
	b = binary.BigEndian.AppendUint64(b, p.request)
	b = binary.BigEndian.AppendUint64(b, p.attempt)
	return append(append(b, question.Code), question.Body...)
}

func decodePermitted(b []byte) (p permit, question link.Frame, err error) {
	if len(b) <= permitBytes {
		return p, question, link.ErrFrame
	}
	p = permit{leaderTimeIn(b), binary.BigEndian.Uint64(b[leaderTimeBytes:]), binary.BigEndian.Uint64(b[leaderTimeBytes+8:])}
	return p, link.Frame{Code: b[permitBytes], Body: b[permitBytes+1:]}, nil
}

// encodeTimed returns the body of replyTimed: the leader's time, and the code and body of its answer.
func encodeTimed(now leaderTime, reply link.Frame) []byte {
	b := now.appendTo(make([]byte, 0, leaderTimeBytes+1+len(reply.Body)))
	return append(append(b, reply.Code), reply.Body...)
}

func decodeTimed(b []byte) (now leaderTime, reply link.Frame, err error) {
	if len(b) <= leaderTimeBytes {
		return now, reply, link.ErrFrame
	}
	return leaderTimeIn(b), link.Frame{Code: b[leaderTimeBytes], Body: b[leaderTimeBytes+1:]}, nil
}

// permitOffice is where a leader checks permits.
type permitOffice struct {
	wallClock func() time.Time

	mu       sync.Mutex
	elapsed  time.Duration
	readAt   time.Time
	wallThen time.Time
	newest   map[uint64]permit // by request; only of those that were extended or sent again
}

func newPermitOffice(wallClock func() time.Time) *permitOffice {
	return &permitOffice{wallClock: wallClock, readAt: time.Now(), newest: map[uint64]permit{}}
}

// stopwatch returns a time that never passes more slowly than real time. The monotonic clock stands still while the
// machine is suspended, so a step forward of the wall clock counts, too. At worst, a request is sent again.
func (o *permitOffice) stopwatch() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	now, wall := time.Now(), o.wallClock().Round(0)
	o.elapsed += max(now.Sub(o.readAt), min(wall.Sub(o.wallThen), permitMax))
	o.readAt = now
	o.wallThen = wall
	return o.elapsed
}

// note records a permit that extends or replaces an earlier one. It may overtake that one.
func (o *permitOffice) note(p permit) {
	now := o.stopwatch()
	o.mu.Lock()
	defer o.mu.Unlock()
	// A permit stays until those that it replaces have ended by themselves.
	maps.DeleteFunc(o.newest, func(_ uint64, old permit) bool { return old.until.elapsed+permitMax < now })
	if old := o.newest[p.request]; p.attempt > old.attempt || (p.attempt == old.attempt && p.until.elapsed > old.until.elapsed) {
		o.newest[p.request] = p
	}
}

// holds reports whether a permit of the present term is still valid.
func (o *permitOffice) holds(p permit) bool {
	now := o.stopwatch()
	o.mu.Lock()
	defer o.mu.Unlock()
	newest := o.newest[p.request]
	isExtended := newest.attempt == p.attempt && now < newest.until.elapsed
	return newest.attempt <= p.attempt && (now < p.until.elapsed || isExtended)
}

// whileLeading returns a check that fails when this node does not lead in a term any more. The request of another node
// then goes back to its sender, which alone knows whether its callers still wait.
func (srv *rpcServer) whileLeading(term uint64) func() error {
	return func() error {
		if srv.node.raft.State() != raft.Leader || srv.node.raft.CurrentTerm() != term {
			return raft.ErrNotLeader
		}
		return nil
	}
}

// answerPermitted answers a question that comes with a permit, and adds this node's time.
func (srv *rpcServer) answerPermitted(ctx context.Context, from string, body []byte) (code byte, answer []byte) {
	p, question, err := decodePermitted(body)
	if err != nil {
		return replyRefused, []byte(err.Error())
	}
	if !srv.leads() {
		return replyTryAgain, nil
	}
	checkLead := srv.whileLeading(p.until.term)
	if checkLead() == nil && (question.Code == askOnlyTime || p.attempt > 0) {
		srv.permits.note(p)
	}
	check := func() error {
		if err := checkLead(); err != nil || srv.permits.holds(p) {
			return err
		}
		return errLate
	}
	reply := link.Frame{Code: replyDone}
	if question.Code != askOnlyTime {
		reply.Code, reply.Body = srv.answerWrite(ctx, from, question, check)
	}
	return replyTimed, encodeTimed(leaderTime{srv.node.raft.CurrentTerm(), srv.permits.stopwatch()}, reply)
}
