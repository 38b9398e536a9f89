package raftfsm

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// The first byte of the question askJoin. The node's traits follow.
const (
	joinWithoutVote byte = 0
	joinWithVote    byte = 1
	onlyTraits      byte = 2 // of a node that is a member already
)

// askToJoin asks the cluster to add this node (joinWithoutVote), or to give it a vote (joinWithVote).
// It asks all peers, because it may not know which one leads.
func (n *Node) askToJoin(role byte) error {
	body := append([]byte{role}, n.cfg.Cluster.traits()...)
	if n.IsLeader() {
		return n.admit(n.id, body)
	}
	for _, reply := range n.askPeers(askJoin, body) {
		if reply.code == replyDone {
			return nil
		}
	}
	return fmt.Errorf("%w: no leader took it in", ErrNoLeader)
}

// announceTraits tries once to have this node's traits written into its seat, if that has others. A leader
// of an older release does not write them.
func (n *Node) announceTraits() {
	if seat, member := n.seatOf(n.id); member && seat.Traits != n.cfg.Cluster.traits() && n.hasLeader() {
		_ = n.askToJoin(onlyTraits)
	}
}

// admit answers the question askJoin on the leader. It adds a node without a vote, so that commits do not
// wait while it catches up. A member that has caught up may ask for a vote.
func (n *Node) admit(node string, question []byte) error {
	role, traits := joinWithoutVote, storage.Traits("")
	if len(question) > 0 {
		role, traits = question[0], storage.Traits(question[1:])
	}
	if !traits.Valid() {
		return errFrame
	}
	return n.changeSeats(func() error {
		seat, member := n.seatOf(node)
		if !member && role != joinWithoutVote {
			return fmt.Errorf("%q is not a member", node)
		}
		if member && role != joinWithVote && seat.Traits == traits {
			return nil
		}
		epoch, _ := n.epoch.current()
		suffrage := raft.Nonvoter
		if role == joinWithVote {
			suffrage = raft.Voter
		}
		n.renewals.noteCall(node) // its silence counts from now
		return n.writeSeat(storage.Seat{Node: node, Traits: traits, Identity: n.seatIdentity(), Epoch: epoch}, suffrage)
	})
}
