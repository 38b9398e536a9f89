package link

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// StreamLayer lets Raft connect through the mesh. The address of a node is its name.
type StreamLayer struct {
	mesh   *mesh.Mesh
	watch  *SilenceWatch
	self   string
	tryFor time.Duration // bounds one try to connect
	in     chan net.Conn
	done   chan struct{}
	once   sync.Once
	paused atomic.Bool

	receiving busyTime
}

// NewStreamLayer returns the stream layer of the node self. tryFor bounds one try to connect. Call SetMesh
// before Raft uses the layer.
func NewStreamLayer(self string, tryFor time.Duration, watch *SilenceWatch) *StreamLayer {
	return &StreamLayer{watch: watch, self: self, tryFor: tryFor, in: make(chan net.Conn), done: make(chan struct{})}
}

// SetMesh sets the mesh through which Dial connects. The mesh is created after the layer, because it needs
// PassToRaft as a handler.
func (l *StreamLayer) SetMesh(m *mesh.Mesh) { l.mesh = m }

// Pause makes the layer refuse new connections in both directions, while the node replaces its Raft.
func (l *StreamLayer) Pause() { l.paused.Store(true) }

// Resume undoes Pause.
func (l *StreamLayer) Resume() { l.paused.Store(false) }

// PassToRaft passes an incoming connection to Raft, which must close it.
func (l *StreamLayer) PassToRaft(_ string, conn net.Conn) {
	if l.paused.Load() {
		conn.Close()
		return
	}
	select {
	case l.in <- &incomingStream{Conn: conn, receiving: &l.receiving}:
	case <-l.done:
		conn.Close()
	}
}

// Accept implements net.Listener.
func (l *StreamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.in:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *StreamLayer) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *StreamLayer) Addr() net.Addr { return nodeAddr(l.self) }

// After failed attempts, Raft waits up to ten seconds before it calls a follower again. So Dial
// keeps trying within its timeout, and connects as soon as the node is back. dialPause is the time
// between two tries.
const dialPause = 100 * time.Millisecond

// Dial connects Raft to another node. It tries again until that succeeds or the time is over.
func (l *StreamLayer) Dial(node raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	for began := time.Now(); ; {
		if l.paused.Load() {
			return nil, net.ErrClosed
		}
		if string(node) == l.self {
			return l.dialSelf()
		}
		conn, err := l.dialOnce(context.Background(), string(node))
		if err == nil {
			probe := func(ctx context.Context, wait time.Duration) error { return l.probe(ctx, string(node), wait) }
			return &outgoingStream{watchedConn: l.watch.add(conn, string(node), silenceCheck{probe: probe})}, nil
		}
		if time.Since(began) >= l.watch.Lag.StretchDial(timeout) { // the lag may have begun since the first try
			return nil, err
		}
		select {
		case <-time.After(dialPause):
		case <-l.done:
			return nil, net.ErrClosed
		}
	}
}

// dialOnce tries to connect to a node once. It ends early when the layer closes.
func (l *StreamLayer) dialOnce(ctx context.Context, node string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.watch.Lag.StretchDial(l.tryFor))
	defer cancel()
	go func() { // so that Close does not wait for the connection
		select {
		case <-l.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return l.mesh.Dial(ctx, mesh.Raft, node)
}

// emptyRaftRequest is Raft's encoding of an AppendEntries request without fields. Raft refuses it for its
// protocol version, without any effect.
const emptyRaftRequest = "\x00\x80"

// probe sends Raft on another node a request over a new connection. Raft takes one request at a time, so it
// answers only when it is not busy with an earlier one, such as a snapshot that it receives or loads.
func (l *StreamLayer) probe(ctx context.Context, node string, wait time.Duration) error {
	conn, err := l.dialOnce(ctx, node)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(wait))
	_, err = conn.Write([]byte(emptyRaftRequest))
	if err == nil {
		_, err = conn.Read(make([]byte, 256)) // all of the refusal, or the peer would log a reset
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errPeerBusy
	}
	return err
}

// TimeReceiving returns for how long this node has been receiving entries, or receiving and loading snapshots.
func (l *StreamLayer) TimeReceiving() time.Duration { return l.receiving.total() }

// nodeAddr is the name of a node as a net.Addr.
type nodeAddr string

// Network implements net.Addr.
func (nodeAddr) Network() string { return "chronos" }

// String implements net.Addr.
func (a nodeAddr) String() string { return string(a) }

// serverNames gives Raft the name of a server as its address, because the mesh knows where each
// node is.
type serverNames struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (serverNames) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}
