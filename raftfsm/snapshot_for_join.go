package raftfsm

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// newMembersMax is how many members that join at one moment get the snapshot first. Further ones may get the log.
const newMembersMax = 64

// isWorthSnapshotForJoin reports whether a new member should get a fresh snapshot. Applying a long log at full speed
// takes twice the memory of loading its result, and writes several times as much.
func isWorthSnapshotForJoin(g storage.Growth) bool {
	return g.Bytes+g.Saved > max(8<<20, g.SnapshotSize/8)
}

// snapshotForNewMember takes a snapshot of a long log, before Raft can send that log to a node that joins. It
// waits only for a part of the time that the node has for its start.
func (n *Node) snapshotForNewMember(node string) {
	if n.isMember(node) || !isWorthSnapshotForJoin(n.logs.Growth()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.StartTimeout/4)
	n.tasks.Go(func() {
		defer cancel()
		_ = n.snapshotIfRoom() // without it, the node gets the log
	})
	for !n.isMember(node) { // an earlier request of the node may add it meanwhile
		if n.sleep(ctx, diskPollInterval) != nil {
			return
		}
	}
}

// snapshotFirstLog makes Raft send its snapshot to a new member. The log is kept from its first entry until there
// is a second snapshot, and Raft would send all of it. Each admission allows one try, because the snapshot may be damaged.
type snapshotFirstLog struct {
	stubbingLog
	node *Node
}

// GetLog implements raft.LogStore.
func (s snapshotFirstLog) GetLog(index uint64, l *raft.Log) error {
	if index == 1 && s.node.IsLeader() { // any other node reads the entry for itself
		select {
		case <-s.node.newMembers:
			if s.Growth().SnapshotIndex > index {
				return raft.ErrLogNotFound
			}
		default:
		}
	}
	return s.stubbingLog.GetLog(index, l)
}
