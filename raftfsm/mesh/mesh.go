package mesh

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
)

// Config describes a node, and how it reaches the others.
type Config struct {
	Cluster  string // shared by all nodes
	Node     string // name of this one, unique in the cluster
	Listener net.Listener
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	Peers    map[string]string // addresses of nodes, this one's included
	Logger   *slog.Logger
	// Epoch returns the node's epoch, and false while that is not known: until then, connections
	// for Raft are refused. If it is nil, the epoch is Unrecovered.
	Epoch func() (Epoch, bool)
	// OnEpoch is called when a connection was refused because the other node has another epoch. It
	// may be nil.
	OnEpoch func(node string, theirs Epoch)
	// OnLeave is called in a goroutine of its own when the last connection that a node had made has
	// ended, except by Suspend and Close. Close waits for it. It may be nil.
	OnLeave func(node string)
}

const (
	helloTimeout = 5 * time.Second
	// unidentifiedMax is how many connections may be without a complete hello at once. One more closes
	// the oldest, because a node sends its hello immediately.
	unidentifiedMax = 128
	// knownFromHelloMax is how many nodes are remembered whose address is known only from their own hello.
	knownFromHelloMax = 1024
	closeTimeout      = 500 * time.Millisecond
)

// Mesh holds all connections between this node and the others.
type Mesh struct {
	cfg     Config
	serve   map[Kind]func(node string, conn net.Conn)
	closing chan struct{}
	tasks   sync.WaitGroup

	mu                sync.Mutex
	addrs             map[string]string
	knownFromHello    []string // nodes in addrs whose address is known only from their hello, oldest first
	conns             map[net.Conn]struct{}
	unidentified      []net.Conn // connections without a complete hello, oldest first
	inbound           inbound
	duplicateLoggedAt time.Time         // when another process with this node's name was logged
	acceptFails       lasting.Condition // the listener cannot accept connections
	suspended         bool
	isClosed          bool
}

// New creates a mesh, which accepts connections after Start. serve has a function for each kind of
// incoming connection. Each call has its own goroutine, and must return when its connection ends,
// because Close waits for it.
func New(cfg Config, serve map[Kind]func(node string, conn net.Conn)) *Mesh {
	return &Mesh{
		cfg: cfg, serve: serve, closing: make(chan struct{}),
		addrs: maps.Clone(cfg.Peers), conns: map[net.Conn]struct{}{}, inbound: newInbound(),
	}
}

// Start accepts connections until Close.
func (m *Mesh) Start() { m.tasks.Go(m.accept) }

// accept accepts connections until the mesh closes. After an error it waits and tries again.
func (m *Mesh) accept() {
	for wait := 5 * time.Millisecond; ; {
		conn, err := m.cfg.Listener.Accept()
		if err == nil {
			wait = 5 * time.Millisecond
			m.acceptFails.End(m.cfg.Logger, "chronos: cluster port accepts connections again")
			m.serveNew(conn)
			continue
		}
		if m.closed() || errors.Is(err, net.ErrClosed) {
			return
		}
		m.acceptFails.Warn(m.cfg.Logger, "chronos: cluster port cannot accept connections; retrying", "error", err)
		select { // out of file descriptors, for example
		case <-time.After(wait):
			wait = min(2*wait, time.Second)
		case <-m.closing:
			return
		}
	}
}

// serveNew reads the hello of a new connection in the background. If that is right, it serves the
// connection, and closes it otherwise.
func (m *Mesh) serveNew(conn net.Conn) {
	if !m.track(conn) {
		return
	}
	m.addUnidentified(conn)
	m.tasks.Go(func() {
		serve, node, err := m.answerHello(conn)
		m.removeUnidentified(conn)
		m.logTooManyConns(node, conn.RemoteAddr())
		if err != nil {
			m.cfg.Logger.Debug("chronos: connection to the cluster port refused", "from", conn.RemoteAddr(), "error", err)
			m.drop(conn)
			return
		}
		serve(node, &tracked{conn, m})
	})
}

// duplicateLogEvery is the least time between two log messages about another process with this node's name,
// which keeps trying to connect.
const duplicateLogEvery = 10 * time.Minute

// logDuplicateName logs that another process has this node's name, at most once in duplicateLogEvery.
func (m *Mesh) logDuplicateName(node string, from net.Addr) {
	m.mu.Lock()
	mustLog := m.duplicateLoggedAt.IsZero() || time.Since(m.duplicateLoggedAt) >= duplicateLogEvery
	if mustLog {
		m.duplicateLoggedAt = time.Now()
	}
	m.mu.Unlock()
	if mustLog {
		m.cfg.Logger.Error("chronos: two processes have the same node name", "node", node, "addr", from)
	}
}

// addUnidentified adds a connection to those whose peer has not yet said who it is. If there are too many,
// it closes the oldest, because a real node sends its hello at once.
func (m *Mesh) addUnidentified(conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.unidentified) >= unidentifiedMax {
		m.dropLocked(m.unidentified[0])
		m.unidentified = m.unidentified[1:]
	}
	m.unidentified = append(m.unidentified, conn)
}

// removeUnidentified removes a connection from those whose peer has not yet said who it is.
func (m *Mesh) removeUnidentified(conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unidentified = slices.DeleteFunc(m.unidentified, func(c net.Conn) bool { return c == conn })
}

// answerHello reads the hello, in which the other node says who it is, and answers with a welcome or a
// refusal. After a welcome it returns the function that serves this kind of connection.
func (m *Mesh) answerHello(conn net.Conn) (serve func(string, net.Conn), node string, err error) {
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, "", err
	}
	h, err := readHello(conn)
	if err == nil && h.node == "" {
		err = fmt.Errorf("%w: it has no name", errProtocol)
	}
	if err != nil {
		return nil, "", err
	}
	ourEpoch, epochKnown := m.epoch() // the epoch counts the cluster's recoveries from a lost majority
	answer, refusal := m.judgeHello(h, conn, ourEpoch, epochKnown)
	if refusal == nil {
		if err := m.admit(h.node, conn); err != nil {
			return nil, h.node, err
		}
	}
	encoded, err := encodeFrame(byte(answer), withEpoch(ourEpoch, m.cfg.Node)...)
	if err != nil {
		return nil, "", err
	}
	_, writeErr := conn.Write(encoded) // a refused node gets its answer, too
	if err := errors.Join(refusal, writeErr); err != nil {
		return nil, "", err
	}
	m.noteAddress(h.node, h.addr)
	return m.serve[h.kind], h.node, conn.SetDeadline(time.Time{})
}

// judgeHello decides whether to accept the node that has sent h. It returns the answer for that node, and
// the reason if it is a refusal. Both nodes must be in the same cluster and the same epoch, which changes
// when the cluster is recovered from a lost majority.
func (m *Mesh) judgeHello(h hello, conn net.Conn, ourEpoch Epoch, epochKnown bool) (answer verdict, refusal error) {
	switch {
	case h.cluster != m.cfg.Cluster:
		return wrongCluster, fmt.Errorf("%w: %q", ErrCluster, h.cluster)
	case h.node == m.cfg.Node:
		m.logDuplicateName(h.node, conn.RemoteAddr())
		return itself, fmt.Errorf("mesh: another process says that it is %q, too", h.node)
	case m.serve[h.kind] == nil:
		return unknownKind, fmt.Errorf("mesh: unknown kind %q", byte(h.kind))
	case ourEpoch.Compare(h.epoch) != Same: // an unknown epoch is the same as any
		m.reportOtherEpoch(h.node, h.epoch)
		return wrongEpoch, fmt.Errorf("%w: node %q is at %s, this one at %s", ErrEpoch, h.node, h.epoch, ourEpoch)
	case h.kind == Raft && !epochKnown: // this node has not read its files yet
		return notYet, ErrNotYet
	}
	return welcome, nil
}

// Dial connects to a node at its last known address. Both nodes check that they belong to the same
// cluster.
func (m *Mesh) Dial(ctx context.Context, kind Kind, node string) (net.Conn, error) {
	addr := m.Addr(node)
	if addr == "" {
		return nil, fmt.Errorf("%w: node %q", ErrUnknown, node)
	}
	conn, err := m.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if !m.track(conn) {
		return nil, ErrClosed
	}
	if err := m.sendHello(ctx, conn, kind, node); err != nil {
		m.drop(conn)
		return nil, fmt.Errorf("node %q at %s: %w", node, addr, err)
	}
	return &tracked{conn, m}, nil
}

// sendHello says on a new connection who this node is and what it wants, and checks that the right
// node answers.
func (m *Mesh) sendHello(ctx context.Context, conn net.Conn, kind Kind, node string) error {
	deadline := time.Now().Add(helloTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	ours, _ := m.epoch()
	b, err := hello{kind, m.cfg.Cluster, m.cfg.Node, m.Addr(m.cfg.Node), ours}.encode()
	if err != nil {
		return err
	}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	name, theirs, err := readAnswer(conn)
	if errors.Is(err, ErrEpoch) && name == node { // the two belong to different recoveries from a lost majority
		m.reportOtherEpoch(node, theirs)
	}
	if err != nil {
		return err
	}
	if name != node {
		return fmt.Errorf("%w: %q", ErrNode, name)
	}
	return conn.SetDeadline(time.Time{})
}

// epoch returns the node's own epoch, which names the cluster's newest recovery from a lost majority,
// and whether it is known yet.
func (m *Mesh) epoch() (Epoch, bool) {
	if m.cfg.Epoch == nil {
		return Unrecovered, true
	}
	return m.cfg.Epoch()
}

// reportOtherEpoch tells Config.OnEpoch that a connection failed because the two nodes belong to
// different recoveries of the cluster.
func (m *Mesh) reportOtherEpoch(node string, theirs Epoch) {
	if m.cfg.OnEpoch != nil {
		m.cfg.OnEpoch(node, theirs)
	}
}

// Addr returns the last known address of a node, "" if none is known.
func (m *Mesh) Addr(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addrs[node]
}

// Learn records the address of a node. It ignores an empty one. Unlike an address that is known only
// from a node's hello, it is never evicted.
func (m *Mesh) Learn(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if addr != "" {
		m.addrs[node] = addr
		m.knownFromHello = slices.DeleteFunc(m.knownFromHello, func(n string) bool { return n == node })
	}
}

// noteAddress notes the address that a node has given in its hello, the first message on a
// connection. Of the nodes that are known only from that, it keeps the newest knownFromHelloMax, so
// that ever new names cannot fill the memory.
func (m *Mesh) noteAddress(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if addr == "" {
		return
	}
	if _, known := m.addrs[node]; !known {
		if m.knownFromHello = append(m.knownFromHello, node); len(m.knownFromHello) > knownFromHelloMax {
			delete(m.addrs, m.knownFromHello[0])
			m.knownFromHello = m.knownFromHello[1:]
		}
	}
	m.addrs[node] = addr
}

// Suspend takes the node off the network if off is true, for example while its disk hangs: all
// connections are closed, and none is accepted or made. false lets it connect again. Suspend returns the
// previous setting.
func (m *Mesh) Suspend(off bool) (before bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before, m.suspended = m.suspended, off
	if off && !before && !m.isClosed {
		m.disconnectLocked()
	}
	return before
}

func (m *Mesh) disconnectLocked() {
	for conn := range m.conns {
		m.dropLocked(conn)
	}
}

// dropLocked forgets a connection and closes it in the background. If it was the last one from another
// node, Config.OnLeave is called, unless it is this node that leaves the network.
func (m *Mesh) dropLocked(conn net.Conn) {
	if _, ok := m.conns[conn]; !ok {
		return
	}
	delete(m.conns, conn)
	online := !m.isClosed && !m.suspended
	if node, wasLast := m.inbound.remove(conn); wasLast && online && m.cfg.OnLeave != nil {
		m.tasks.Go(func() { m.cfg.OnLeave(node) })
	}
	m.tasks.Go(func() { closeWithTimeout(conn) })
}

// closeWithTimeout closes a connection within closeTimeout. TLS by itself sends a last message, and
// waits up to five seconds for a peer that does not read.
func closeWithTimeout(conn net.Conn) {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		t := time.AfterFunc(closeTimeout, func() { secure.NetConn().Close() })
		defer t.Stop()
	}
	conn.Close()
}

// Close closes the listener and all connections, and waits until the functions that serve them have
// returned.
func (m *Mesh) Close() error {
	m.mu.Lock()
	if m.isClosed {
		m.mu.Unlock()
		return nil
	}
	m.isClosed = true
	close(m.closing)
	m.disconnectLocked()
	m.mu.Unlock()
	err := m.cfg.Listener.Close()
	m.tasks.Wait()
	return err
}

func (m *Mesh) closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isClosed
}

// track registers a connection, so that Suspend and Close can close it. While the mesh is suspended
// or closed, it closes the connection at once and returns false.
func (m *Mesh) track(conn net.Conn) bool {
	m.mu.Lock()
	accepted := !m.isClosed && !m.suspended
	if accepted {
		m.conns[conn] = struct{}{}
	}
	m.mu.Unlock()
	if !accepted {
		conn.Close()
	}
	return accepted
}

func (m *Mesh) drop(conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropLocked(conn)
}

// tracked is a connection that the mesh can close as well.
type tracked struct {
	net.Conn
	mesh *Mesh
}

// Close implements net.Conn. It does not wait for the other side.
func (t *tracked) Close() error {
	t.mesh.drop(t.Conn)
	return nil
}
