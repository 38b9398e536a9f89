package raftfsm

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// ConfirmCurrent waits until this node has applied every change that any node acknowledged before the call,
// and writes nothing to the log. It tries only once, and reports whether it has succeeded. It fails without
// a leader, or while failed writes may still be applied. A Barrier works then.
func (n *Node) ConfirmCurrent(ctx context.Context) bool {
	if n.Err() != nil || n.HasAbandonedWrites() {
		return false
	}
	if n.cfg.Cluster == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.LeaderTimeout)
	defer cancel()
	if n.IsLeader() {
		return n.stillLeads(ctx)
	}
	_, leader := n.raft.LeaderWithID()
	if leader == "" || string(leader) == n.id {
		return false
	}
	asking, cancel := n.untilLeaderChanges(ctx, leader)
	defer cancel()
	asking, cancel = context.WithTimeout(asking, n.askTimeout()) // the Barrier waits for a silent leader, too
	defer cancel()
	reply, _, err := n.controlClient.Ask(asking, string(leader), askApplied, nil)
	if err != nil || reply.Code != replyDone || len(reply.Body) != 8 {
		return false
	}
	return n.fsm.applied.wait(ctx, binary.BigEndian.Uint64(reply.Body)) == nil
}

// stillLeads reports whether a majority confirms this leader. Its state then has all that was acknowledged:
// it has applied the entries of earlier terms before it began to lead, and its own before it answered.
func (n *Node) stillLeads(ctx context.Context) bool {
	earlier := n.peers.Requests()
	return n.awaitMajority(ctx, time.Now(), func(_ raft.ServerID, c link.Contact) bool { return c.Request > earlier }) == nil
}

// answerApplied tells a follower up to which entry it has to apply the log to be current.
func (srv *rpcServer) answerApplied(ctx context.Context) (code byte, answer []byte) {
	ctx, cancel := context.WithTimeout(ctx, srv.node.cfg.LeaderTimeout)
	defer cancel()
	if !srv.leads() || srv.node.HasAbandonedWrites() || !srv.node.stillLeads(ctx) {
		return replyTryAgain, nil
	}
	return replyDone, binary.BigEndian.AppendUint64(nil, srv.node.st.Index())
}
