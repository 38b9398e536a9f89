package link

import (
	"net"

	"github.com/hashicorp/raft"
)

// Raft has no methods that end a timeout early, but two of its requests have that effect. A node sends them to itself.
// Neither can harm the log: Raft is correct whenever its timeouts end.

// ForgetLeader makes this node's Raft a follower without a leader, so that it votes for others. A leader steps down.
// Raft enters the term if that is later than its own, and ignores the call if it is earlier. A candidate of
// StartElection gives up only for a later term.
func (t *Transport) ForgetLeader(term uint64) error {
	fromNobody := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
	return t.NetworkTransport.AppendEntries(raft.ServerID(t.streams.self), t.LocalAddr(), fromNobody, &raft.AppendEntriesResponse{})
}

// StartElection makes this node's Raft, which must be a follower, a candidate in the next term.
func (t *Transport) StartElection() error {
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return t.TimeoutNow(raft.ServerID(t.streams.self), t.LocalAddr(), req, &raft.TimeoutNowResponse{})
}

// dialSelf returns a connection in memory to this node's Raft.
func (l *StreamLayer) dialSelf() (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.in <- far:
		return near, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}
