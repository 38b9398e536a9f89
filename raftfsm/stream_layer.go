package raftfsm

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// streamLayer lets Raft connect through the mesh. The address of a node is its name.
type streamLayer struct {
	mesh   *mesh.Mesh
	self   string
	tryFor time.Duration // bounds one try to connect
	in     chan net.Conn
	done   chan struct{}
	once   sync.Once
}

func newStreamLayer(self string, tryFor time.Duration) *streamLayer {
	return &streamLayer{self: self, tryFor: tryFor, in: make(chan net.Conn), done: make(chan struct{})}
}

// passToRaft passes an incoming connection to Raft, which must close it.
func (l *streamLayer) passToRaft(_ string, conn net.Conn) {
	select {
	case l.in <- conn:
	case <-l.done:
		conn.Close()
	}
}

// Accept implements net.Listener.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.in:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *streamLayer) close() { l.once.Do(func() { close(l.done) }) }

// Close implements net.Listener.
func (l *streamLayer) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (l *streamLayer) Addr() net.Addr { return nodeAddr(l.self) }

// After failed attempts, Raft waits up to ten seconds before it calls a follower again. So Dial
// keeps trying within its timeout, and connects as soon as the node is back. dialPause is the time
// between two tries.
const dialPause = 100 * time.Millisecond

// Dial connects Raft to another node. It tries again until that succeeds or the time is over.
func (l *streamLayer) Dial(node raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		conn, err := l.dialOnce(ctx, string(node))
		if err == nil {
			return conn, nil
		}
		select {
		case <-time.After(dialPause):
		case <-l.done:
			return nil, net.ErrClosed
		case <-ctx.Done():
			return nil, err
		}
	}
}

// dialOnce tries to connect to a node once. It ends early when the layer closes.
func (l *streamLayer) dialOnce(ctx context.Context, node string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.tryFor)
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
