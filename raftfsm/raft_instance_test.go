package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// sendAsLeader gives a node a request of a leader, whatever the network does.
func sendAsLeader(t *testing.T, to *Node, leader string, req raft.AppendEntriesRequest) {
	t.Helper()
	req.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(leader)}
	err := to.peers.NetworkTransport.AppendEntries(raft.ServerID(to.id), to.peers.LocalAddr(), &req, &raft.AppendEntriesResponse{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

func TestLateVoteDoesNotCountInALaterTerm(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		const late = 4 * time.Second
		candidate := c.nodes[c.other(c.leader())]
		_, _ = candidate.preVote(candidate.raft.CurrentTerm(), time.Now()) // makes the connections
		synctest.Wait()
		for _, from := range c.addrs {
			c.wires.Delay(from, c.addrs[candidate.id], late)
		}
		if err := candidate.peers.StartElection(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(late - time.Millisecond)
		lead := c.nodes[c.leader()]
		sendAsLeader(t, candidate, lead.id, raft.AppendEntriesRequest{Term: lead.raft.CurrentTerm()})
		time.Sleep(2 * time.Millisecond)
		if candidate.raft.State() == raft.Leader {
			t.Errorf("%s leads in term %d, and %s in term %d", lead.id, lead.raft.CurrentTerm(), candidate.id, candidate.raft.CurrentTerm())
		}
	})
}

// Raft takes entries with the same index and term for the same.
func TestDeposedLeaderWritesNoEntryInALaterTerm(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		old := c.nodes[c.leader()]
		old.lag.Note(starvedLag)
		c.failover()
		lead := c.nodes[c.leaderBut(old.id)]
		before := old.raft.LastIndex()
		sendAsLeader(t, old, lead.id, raft.AppendEntriesRequest{Term: lead.raft.CurrentTerm()})
		_ = old.raft.Barrier(0).Error()
		if last, err := old.dir.LastEntry(); err != nil || last.Index != before {
			t.Errorf("it has written %+v, and %s leads in term %d: %v", last, lead.id, lead.raft.CurrentTerm(), err)
		}
	})
}
