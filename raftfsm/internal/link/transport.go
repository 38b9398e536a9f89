package link

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// Transport is Raft's network transport, with two precautions that Raft lacks; see InstallSnapshot and
// ChangeAddress. It also lets the node send heartbeats and start elections.
type Transport struct {
	*raft.NetworkTransport
	logs     *storage.LogStore
	changing atomic.Pointer[addressChange]

	streams   *StreamLayer
	answerDue time.Duration
	followers followers
}

// RaftTimeout is how long a request of Raft to another node may make no progress.
const RaftTimeout = 10 * time.Second

// NewTransport returns a transport that connects through streams. logs is the log that Raft sends to followers.
// answerDue is how soon they answer a heartbeat at the latest.
func NewTransport(streams *StreamLayer, logs *storage.LogStore, answerDue time.Duration, log *slog.Logger) *Transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  streams,
		ServerAddressProvider:   serverNames{},
		MaxPool:                 3,
		MaxRPCsInFlight:         1, // no pipelining: raft #612
		Timeout:                 RaftTimeout,
		Logger:                  RaftLogger(allErrorsAsWarnings(log)),
		MsgpackUseNewTimeFormat: true,
	})
	return &Transport{NetworkTransport: network, logs: logs, streams: streams, answerDue: answerDue}
}

// retainMin is the least time that a follower gets for the entries after its snapshot. Otherwise it gets twice
// the time in which they were written.
const retainMin = time.Minute

// InstallSnapshot returns when the follower has loaded the snapshot. It keeps the log from being shortened beyond
// that snapshot. With a large state and much work, the follower would otherwise need the next snapshot whenever it
// has loaded one, and never catch up.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	began := time.Now()
	release := t.logs.Retain(req.LastLogIndex) // Raft reads the term of the snapshot's last entry, too
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	if err != nil || !resp.Success {
		release(0)
	} else {
		release(max(2*time.Since(began), retainMin))
	}
	return err
}

// An addressChange is the time in which Raft gives a follower another address. Raft replaces the follower's record
// then, and reads it without a lock after each delivery of entries. The name that it reads stays the same, but the
// race detector would fail the tests of programs that have a cluster.
type addressChange struct {
	follower raft.ServerID
	to       raft.ServerAddress
	done     chan struct{} // closed when Raft has used the new address, or the change has failed
	finish   func()
}

// ChangeAddress announces that Raft is asked to change a follower's address. The change ends with the first
// heartbeat to the new address, with the call of end, or after a time.
func (t *Transport) ChangeAddress(follower raft.ServerID, to raft.ServerAddress, limit time.Duration) (end func()) {
	c := &addressChange{follower: follower, to: to, done: make(chan struct{})}
	c.finish = sync.OnceFunc(func() { close(c.done) })
	t.changing.Store(c)
	timer := time.AfterFunc(limit, c.finish)
	return func() {
		timer.Stop()
		c.finish()
	}
}

// AppendEntries sends entries to a follower. While the follower's address is being changed, it returns only when the
// change has ended.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if c := t.changing.Load(); c != nil && c.follower == id && c.to == to {
		c.finish()
	}
	err := t.send(id, to, req, resp)
	if c := t.changing.Load(); c != nil && c.follower == id && len(req.Entries) > 0 {
		<-c.done
	}
	return err
}
