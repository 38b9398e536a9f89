package mesh

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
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
	// Keys secure all connections. If it is nil, that is up to Listener and Dial.
	Keys *Keys
	// HasState reports whether the node has the state of a cluster. It may be nil.
	HasState func() bool
	// Identity returns the random identity of the node's cluster, "" while it knows none. It may be nil.
	Identity func() string
	// Since returns the number that distinguishes a member, or this node, from earlier members with its name, and
	// false if the number is unknown. OnReplaced is called when another node knows a later member with this node's
	// name. Set both functions, or neither.
	Since      func(node string) (number uint64, known bool)
	OnReplaced func()
	// Route returns the address at which to connect to a node that calls addr its own. It may be nil.
	Route func(node, addr string) string
	// AnswerSurvey returns the answer to the question of a Survey. If it is nil, surveys are refused.
	AnswerSurvey func(question []byte) ([]byte, error)
	// DialTimeout limits a call of Dial, unless it is 0. The hello has its own time: a machine accepts a connection at
	// once, even if the process waits for a processor.
	DialTimeout time.Duration
	// Stretch lengthens the time for a connection while the process waits for a processor. It may be nil.
	Stretch func(time.Duration) time.Duration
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
	ownAddr           string     // "" until it is known
	source            netip.Addr // from which this node reaches the others
	addrs             map[string]string
	knownFromHello    []string // nodes in addrs whose address is known only from their hello, oldest first
	conns             map[net.Conn]struct{}
	outbound          map[net.Conn]destination // the connections in conns that Dial has returned
	processes         map[net.Conn]process     // of the connections in conns whose other end has told its number
	announced         map[string]string        // the address in the newest hello of each node in addrs
	unidentified      []net.Conn               // connections without a complete hello, oldest first
	inbound           inbound
	foreigners        map[Foreigner]sightings
	duplicateLoggedAt time.Time         // when another process with this node's name was logged
	secretLoggedAt    time.Time         // a node with other secrets
	identityLoggedAt  time.Time         // a node of a cluster with another identity
	acceptFails       logonce.Condition // the listener cannot accept connections
	suspended         bool
	isClosed          bool
}

// New creates a mesh, which accepts connections after Start. serve has a function for each kind of
// incoming connection. Each call has its own goroutine, and must return when its connection ends,
// because Close waits for it.
func New(cfg Config, serve map[Kind]func(node string, conn net.Conn)) *Mesh {
	m := &Mesh{
		cfg: cfg, serve: serve, closing: make(chan struct{}), ownAddr: cfg.Peers[cfg.Node],
		addrs: map[string]string{}, conns: map[net.Conn]struct{}{}, inbound: newInbound(), processes: map[net.Conn]process{},
		outbound: map[net.Conn]destination{}, announced: map[string]string{}, foreigners: map[Foreigner]sightings{},
	}
	maps.Copy(m.addrs, cfg.Peers)
	return m
}

// Start accepts connections until Close.
func (m *Mesh) Start() { m.tasks.Go(m.accept) }

// accept accepts connections until the mesh closes. After an error it waits and tries again.
func (m *Mesh) accept() {
	backoff := sleep.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		conn, err := m.cfg.Listener.Accept()
		if err == nil {
			backoff.Reset()
			m.acceptFails.End(m.cfg.Logger, "chronos: cluster port accepts connections again")
			m.serveNew(m.secure(conn, tls.Server))
			continue
		}
		if m.closed() || errors.Is(err, net.ErrClosed) {
			return
		}
		m.acceptFails.Warn(m.cfg.Logger, "chronos: cluster port cannot accept connections; retrying", "error", err)
		select { // out of file descriptors, for example
		case <-time.After(backoff.Next()):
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
			m.logIfWrongSecret(err, conn.RemoteAddr().String())
			m.cfg.Logger.Debug("chronos: connection to the cluster port refused", "from", conn.RemoteAddr(), "error", err)
		}
		if serve == nil {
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
	if m.isDue(&m.duplicateLoggedAt, duplicateLogEvery) {
		m.cfg.Logger.Error("chronos: two processes have the same node name", "node", node, "addr", from, "advice", "give each its own Options.Node and directory")
	}
}

// isDue reports whether a message may be logged again, and notes in last that it is.
func (m *Mesh) isDue(last *time.Time, every time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !last.IsZero() && time.Since(*last) < every {
		return false
	}
	*last = time.Now()
	return true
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
// refusal. After a welcome it returns the function that serves this kind of connection. A survey needs
// none: it is answered here.
func (m *Mesh) answerHello(conn net.Conn) (serve func(string, net.Conn), node string, err error) {
	if err := conn.SetDeadline(time.Now().Add(m.helloTimeout())); err != nil {
		return nil, "", err
	}
	h, err := readHello(conn)
	if err == nil && h.node == "" {
		err = fmt.Errorf("%w: it has no name", errProtocol)
	}
	if err != nil {
		return nil, "", err
	}
	if h.kind == survey && m.cfg.AnswerSurvey != nil {
		return nil, h.node, m.answerSurvey(conn, h)
	}
	var identified bool
	h.kind, identified = h.kind.plain()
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
	if identified {
		if err := m.compareIdentities(conn, h.node, h.addr); err != nil {
			return nil, "", err
		}
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, "", err
	}
	m.noteAddress(h)
	return m.serve[h.kind], h.node, nil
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
		m.reportOtherEpoch(h.node, h.addr, h.epoch)
		return wrongEpoch, fmt.Errorf("%w: node %q is at %s, this one at %s", ErrEpoch, h.node, h.epoch, ourEpoch)
	case h.kind == Raft && !epochKnown: // this node has not read its files yet
		return notYet, ErrNotYet
	}
	return welcome, nil
}

// Dial connects to a node at its last known address. Both nodes check that they belong to the same
// cluster.
func (m *Mesh) Dial(ctx context.Context, kind Kind, node string) (net.Conn, error) {
	addr := m.DialAddr(node)
	if addr == "" {
		return nil, fmt.Errorf("%w: node %q", ErrUnknown, node)
	}
	if m.identity() != "" {
		kind = kind.identified()
	}
	return m.dialAs(ctx, kind, node, addr)
}

// dialAs connects to a node with a hello of one kind.
func (m *Mesh) dialAs(ctx context.Context, kind Kind, node, addr string) (net.Conn, error) {
	conn, stop, err := m.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer stop()
	if err := m.sendHello(conn, kind, node, addr); err != nil {
		m.drop(conn)
		m.logIfWrongSecret(err, addr)
		if errors.Is(err, net.ErrClosed) && ctx.Err() != nil { // that has closed the connection
			err = ctx.Err()
		}
		return nil, fmt.Errorf("node %q at %s: %w", node, addr, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.conns[conn]; open {
		plain, _ := kind.plain()
		m.outbound[conn] = destination{plain, node, addr}
	}
	return &tracked{conn, m}, nil
}

// helloTimeout returns how long a new connection may take to identify itself.
func (m *Mesh) helloTimeout() time.Duration { return m.Stretch(helloTimeout) }

// Stretch returns how long a new connection may take now, given the usual time.
func (m *Mesh) Stretch(timeout time.Duration) time.Duration {
	if m.cfg.Stretch == nil {
		return timeout
	}
	return m.cfg.Stretch(timeout)
}

// destination is where a connection that this node has made leads, and what it is for.
type destination struct {
	kind       Kind
	node, addr string
}

// dialUntilClosed calls Config.Dial, and interrupts it with ErrClosed when the mesh closes.
func (m *Mesh) dialUntilClosed(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if m.cfg.DialTimeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, m.Stretch(m.cfg.DialTimeout))
		defer stop()
	}
	go func() {
		select {
		case <-m.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	conn, err := m.cfg.Dial(ctx, addr)
	if err != nil && m.closed() {
		return nil, ErrClosed
	}
	return conn, err
}

// connect dials an address, and registers the connection. Its deadline is that of a hello, and it is
// interrupted if ctx ends before the caller has called stop.
func (m *Mesh) connect(ctx context.Context, addr string) (conn net.Conn, stop func() bool, err error) {
	if conn, err = m.dialUntilClosed(ctx, addr); err != nil {
		return nil, nil, err
	}
	m.noteSource(conn)
	conn = m.secure(conn, tls.Client)
	if !m.track(conn) {
		return nil, nil, ErrClosed
	}
	deadline := time.Now().Add(m.helloTimeout())
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := conn.SetDeadline(deadline); err != nil {
		m.drop(conn)
		return nil, nil, err
	}
	return conn, context.AfterFunc(ctx, func() { m.drop(conn) }), nil
}

// sendHello says on a new connection who this node is and what it wants, and checks that the right
// node answers.
func (m *Mesh) sendHello(conn net.Conn, kind Kind, node, addr string) error {
	ours, isOpen := m.epoch()
	h := hello{kind: kind, cluster: m.cfg.Cluster, node: m.cfg.Node, epoch: ours}
	if isOpen { // until then its name may be that of a live member, whose address must stay
		h.addr = m.Addr(m.cfg.Node)
	}
	b, err := h.encode()
	if err != nil {
		return err
	}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	name, theirs, err := readAnswer(conn)
	if errors.Is(err, ErrEpoch) && name == node { // the two belong to different recoveries from a lost majority
		m.reportOtherEpoch(node, addr, theirs)
	}
	if err != nil {
		return err
	}
	if _, identified := kind.plain(); identified {
		if err := m.compareIdentities(conn, name, addr); err != nil {
			return err
		}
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
func (m *Mesh) reportOtherEpoch(node, addr string, theirs Epoch) {
	m.NoteForeigner(node, addr)
	if m.cfg.OnEpoch != nil {
		m.cfg.OnEpoch(node, theirs)
	}
}

// Suspend takes the node off the network if off is true, for example while its disk hangs: all
// connections are closed, and none is accepted or made. false lets it connect again. Suspend returns the
// previous setting.
func (m *Mesh) Suspend(off bool) (before bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before = m.suspended
	m.suspended = off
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
	delete(m.outbound, conn)
	delete(m.processes, conn)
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
