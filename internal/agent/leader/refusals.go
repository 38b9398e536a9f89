package leader

import (
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// When a process has died, its machine refuses connections to the process's port. With
// Config.FastTakeover, the leader need not wait for the lease then. It does not trust one refusal:
// for refusalPeriod, a majority of the voters, the leader among them, have to be refused at each
// attempt, and nobody may get another answer.
const refusalPeriod = time.Second

// refusalValidFor is how long the report of a voter that it was refused counts.
const refusalValidFor = raftfsm.ContactGap

// deadNodes are incarnations that are known to be dead before their lease expires.
type deadNodes struct {
	found chan struct{} // receives a value after a node was added

	mu    sync.Mutex
	nodes map[string]deadNode
}

type deadNode struct {
	incarnation uint64
	since       time.Time // when that was found
}

// add notes that one start (incarnation) of a node is dead, and wakes the leader to end its lease.
func (d *deadNodes) add(node string, incarnation uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nodes[node] = deadNode{incarnation, time.Now()}
	select {
	case d.found <- struct{}{}:
	default:
	}
}

// has reports whether one start (incarnation) of a node was found dead, because its port refused
// connections. A later renewal of its lease disproves that: something else has refused them.
func (d *deadNodes) has(node string, incarnation uint64, renewed time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	dead, ok := d.nodes[node]
	return ok && dead.incarnation == incarnation && !renewed.After(dead.since)
}

// isKnownDead reports whether one start (incarnation) of a node was found dead because its port
// refuses connections, and no lease renewal has arrived since.
func (l *leader) isKnownDead(node string, incarnation uint64) bool {
	lastRenewal := l.Node.LastHeard(node, incarnation)
	return l.dead.has(node, incarnation, lastRenewal)
}

// findDeadNodes finds dead nodes before their lease expires, while this node leads. It has the voters
// connect to each node that may have died. If the node's machine keeps refusing them, its process is
// gone.
func (l *leader) findDeadNodes() {
	suspects := map[string]*suspect{}
	tick := time.NewTicker(raftfsm.ContactEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		if !l.Node.IsLeader() {
			clear(suspects)
			continue
		}
		l.probeSuspects(suspects)
		for node, s := range suspects {
			if s.isDead(l.Name, l.Node.HasVoteByMember(), time.Now()) && !l.isKnownDead(node, s.incarnation) {
				l.Logger.Warn("chronos: machine of a node refuses connections to its port, so the node is dead", "node", node,
					"advice", "start that node again, or replace it")
				l.dead.add(node, s.incarnation)
			}
		}
	}
}

// probeSuspects updates which nodes may be dead, and has the voters connect once to each of them. A node
// that has restarted (a new incarnation) begins with a clean record.
func (l *leader) probeSuspects(suspects map[string]*suspect) {
	var trying sync.WaitGroup
	for node, sess := range l.Sessions() {
		if !l.mayBeDead(node, sess) {
			delete(suspects, node)
			continue
		}
		s := suspects[node]
		if s == nil || s.incarnation != sess.Incarnation {
			s = &suspect{incarnation: sess.Incarnation, refused: map[string]refusal{}}
			suspects[node] = s
		}
		trying.Go(func() { l.probeFromAllVoters(node, s) })
	}
	trying.Wait()
}

// mayBeDead reports whether it is worth a try to connect to a node: it runs jobs and has not
// announced that it stops, and its connections have ended or a renewal of its lease is missing.
func (l *leader) mayBeDead(node string, sess *store.Session) bool {
	if node == l.Name || sess.Expired || takesNoAttempts(sess) {
		return false
	}
	heard, _, err := l.Node.SilentSince(node, sess.Incarnation)
	if err != nil {
		return false
	}
	overdueAfter := l.Lease/RenewalsPerLease + raftfsm.ContactEvery
	return l.Node.HungUp(node, sess.Incarnation) || time.Since(heard) > overdueAfter
}

// probeFromAllVoters has all voters connect to a node that may be dead, and notes who was refused. The
// round has to end while its first refusals are still valid.
func (l *leader) probeFromAllVoters(node string, s *suspect) {
	ctx, cancel := context.WithTimeout(l.ctx, refusalValidFor/2)
	defer cancel()
	var asked sync.WaitGroup
	for voter, hasVote := range l.Node.HasVoteByMember() {
		if !hasVote || voter == node {
			continue
		}
		asked.Go(func() {
			outcome, refusedFor := l.Node.AskContact(ctx, voter, node, s.incarnation)
			s.note(voter, outcome, refusedFor, time.Now())
		})
	}
	asked.Wait()
}

// suspect is a node that may be dead.
type suspect struct {
	incarnation uint64

	mu          sync.Mutex
	refused     map[string]refusal // the newest answer of each voter that was refused
	lastReached time.Time          // when a voter last got another answer than a refusal
}

// refusal is what a voter said at a time: for how long all its attempts had been refused.
type refusal struct {
	at         time.Time
	refusedFor time.Duration
}

// note records the outcome of a voter's attempt to connect to the suspect. refusedFor is how long
// all attempts of that voter have been refused.
func (s *suspect) note(voter string, outcome raftfsm.Contact, refusedFor time.Duration, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.refused, voter)
	switch outcome {
	case raftfsm.ContactMade:
		s.lastReached = now
	case raftfsm.ContactRefused:
		s.refused[voter] = refusal{now, refusedFor}
	}
}

// isDead reports whether the suspect's process is gone. That takes two things:
//
//   - Its machine refuses connections from this leader and from a majority of the voters.
//   - That has lasted for refusalPeriod, in which no voter got through.
func (s *suspect) isDead(leader string, hasVoteByMember map[string]bool, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lastReached.IsZero() && now.Sub(s.lastReached) < refusalPeriod {
		return false
	}
	voterCount := 0
	refusedVoters := map[string]bool{}
	for member, hasVote := range hasVoteByMember {
		if !hasVote {
			continue
		}
		voterCount++
		report, ok := s.refused[member]
		if !ok || now.Sub(report.at) > refusalValidFor { // no recent refusal
			continue
		}
		if report.refusedFor < refusalPeriod {
			return false // this voter may have got through just before its refusals began
		}
		refusedVoters[member] = true
	}
	return refusedVoters[leader] && len(refusedVoters) > voterCount/2
}
