package raftfsm

import "time"

// Each member has the whole state, so the smallest volume limits the cluster. Followers describe their disks with
// each lease renewal, and the leader answers with the smallest room. Of a follower it takes the size of the volume,
// not what is free: one disk that another program fills must not stop the cluster.

// memberDisk is what a follower has said about its disk.
type memberDisk struct {
	capacity int64 // 0 if it runs in memory, or an older release
	mustWait bool
	at       time.Time
}

// noteDiskOf notes what a follower says about its disk.
func (n *Node) noteDiskOf(node string, renewal *renewalRequest) {
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	status := n.members.nodeLocked(node)
	if status.disk.capacity != renewal.DiskCapacity {
		signal(n.space.measure)
	}
	status.disk = memberDisk{capacity: renewal.DiskCapacity, mustWait: renewal.FreesSpace, at: time.Now()}
}

// roomOfOthers returns the smallest room of the other members and whose it is, or 0 if none is known. A member that
// is down counts until it is removed, because it must take the state when it is back.
func (n *Node) roomOfOthers() (room int64, node string) {
	leads := n.IsLeader()
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	if !leads {
		return n.members.report.GetRoom(), n.members.report.GetRoomNode()
	}
	for name, status := range n.members.nodes {
		if c := status.disk.capacity; c > 0 && (room == 0 || c < room) {
			room = c
			node = name
		}
	}
	return room, node
}

// freesSpace reports whether large writes must wait for this node or another member.
func (n *Node) freesSpace() bool {
	if own := n.space.reading.Load().mustWait; own || n.cfg.Cluster == nil {
		return own
	}
	leads := n.IsLeader()
	isRecent := func(at time.Time) bool { return time.Since(at) < n.cfg.Cluster.lease() }
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	if !leads {
		return n.members.report.GetFreesSpace() && isRecent(n.members.reportedAt)
	}
	for _, status := range n.members.nodes {
		if status.disk.mustWait && isRecent(status.disk.at) {
			return true
		}
	}
	return false
}
