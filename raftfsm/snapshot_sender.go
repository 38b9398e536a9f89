package raftfsm

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// snapshotSender is the transport of a cluster. It keeps the log from being shortened beyond a snapshot that a
// follower is loading. With a large state and much work, the follower would otherwise need the next snapshot
// whenever it has loaded one, and never catch up.
type snapshotSender struct {
	*raft.NetworkTransport
	logs *storage.LogStore
}

// spareMin is the least time that a follower gets for the entries after its snapshot. Otherwise it gets twice
// the time in which they were written.
const spareMin = time.Minute

// InstallSnapshot implements raft.Transport. It returns when the follower has loaded the snapshot.
func (t snapshotSender) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	began := time.Now()
	release := t.logs.Spare(req.LastLogIndex) // Raft reads the term of the snapshot's last entry, too
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	if err != nil || !resp.Success {
		release(0)
	} else {
		release(max(2*time.Since(began), spareMin))
	}
	return err
}
