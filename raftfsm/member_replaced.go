package raftfsm

import "github.com/chronos-go/chronos/raftfsm/mesh"

// memberSince returns the number by which the mesh distinguishes a member from earlier members with its name; see
// storage.Seat.Since. This node's own number is unknown until it has read its files.
func (n *Node) memberSince(node string) (since uint64, known bool) {
	if node != n.cfg.ID {
		seat, member := n.seatOf(node)
		return seat.Since, member
	}
	if own := n.seats.since.Load(); own != nil {
		return *own, true
	}
	return 0, false
}

// loadSince takes this node's number from its directory.
func (n *Node) loadSince() error {
	if !n.dir.ListsMembers() {
		return n.saveSince(mesh.Joining)
	}
	n.seats.since.Store(&n.dir.Since)
	return nil
}

// adoptSinceOfSeat takes the number of a node that has joined from its seat. The node must have caught up.
func (n *Node) adoptSinceOfSeat() error {
	seat, member := n.seatOf(n.id)
	if own, _ := n.memberSince(n.id); own != mesh.Joining || !member {
		return nil
	}
	return n.saveSince(seat.Since)
}

func (n *Node) saveSince(since uint64) error {
	n.seats.since.Store(&since)
	return n.dir.SaveSince(since)
}
