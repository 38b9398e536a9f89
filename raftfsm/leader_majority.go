package raftfsm

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// otherVoters returns the voters besides this node, and how many of them it needs for a majority.
func (n *Node) otherVoters() (others []raft.ServerID, needed int) {
	voters := 0
	for _, s := range n.configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) != n.id {
			others = append(others, s.ID)
		}
	}
	ownVote := voters - len(others)
	return others, voters/2 + 1 - ownVote
}

// LeadsAlone reports whether this node leads a cluster in which no other node votes. Nobody can end its lease then.
func (n *Node) LeadsAlone() bool {
	_, needed := n.otherVoters()
	return needed == 0 && n.IsLeader()
}

// sendHeartbeats sends a heartbeat to each other member, in the background.
func (n *Node) sendHeartbeats(term uint64) {
	for _, s := range n.configuration().Servers {
		if string(s.ID) != n.id {
			n.tasks.Go(func() { n.peers.Heartbeat(term, s.ID) })
		}
	}
}

// majorityHeard returns the latest time since which a majority has answered this leader.
func (n *Node) majorityHeard(term uint64) time.Time {
	others, needed := n.otherVoters()
	heard := []time.Time{time.Now()}
	for _, id := range others {
		heard = append(heard, n.peers.Contact(term, id).Heard)
	}
	slices.SortFunc(heard, func(a, b time.Time) int { return b.Compare(a) })
	return heard[min(needed, len(others))]
}

// awaitMajority waits until counts accepts this leader's contacts with a majority. From the time askFrom on, it sends
// heartbeats to the voters that are missing. It fails if the node loses its leadership meanwhile.
func (n *Node) awaitMajority(ctx context.Context, askFrom time.Time, counts func(raft.ServerID, link.Contact) bool) error {
	for term := n.raft.CurrentTerm(); ; {
		next := n.peers.NextContact()
		others, needed := n.otherVoters()
		missing := slices.DeleteFunc(slices.Clone(others), func(id raft.ServerID) bool { return counts(id, n.peers.Contact(term, id)) })
		if !n.IsLeader() || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
			return ErrNoLeader
		}
		if len(others)-len(missing) >= needed {
			return nil
		}
		if !time.Now().Before(askFrom) { // each answer that is too early to count would cause the next heartbeat
			for _, id := range missing {
				n.tasks.Go(func() { n.peers.Heartbeat(term, id) })
			}
		}
		select {
		case <-next:
		case <-time.After(n.cfg.Cluster.heartbeat() / heartbeatsPerTimeout):
		case <-n.closing:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// confirmLease waits until this leader may renew a node's lease: it has just heard from a majority. The voter follower
// counts as heard. Pass the renewing node if it followed this leader at the time from which it counts its lease.
func (n *Node) confirmLease(ctx context.Context, follower string) error {
	if n.peers == nil {
		return nil
	}
	// An answer may be older than it seems, by as much as this node's CPU lag. A node cancels its attempts when 30 % of
	// its lease is left, which covers that much lag. With more, only a later answer counts.
	uncovered := max(0, n.lag.Lag()-n.cfg.Cluster.lease()*3/10)
	since := time.Now().Add(uncovered - n.cfg.Cluster.heartbeat()/2)
	return n.awaitMajority(ctx, since, func(id raft.ServerID, c link.Contact) bool { return string(id) == follower || !c.Heard.Before(since) })
}
