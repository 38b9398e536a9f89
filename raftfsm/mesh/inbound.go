package mesh

import (
	"errors"
	"net"
	"slices"
	"time"
)

// Even a node with a valid certificate may be faulty or hostile. So the connections that others
// make are bounded, for each node and in total. A node that works has fewer than ten.
const (
	inboundPerNode = 32
	inboundMax     = 1024
	// tooManyLogEvery is the least time between two log messages about too many connections.
	tooManyLogEvery = time.Minute
)

var errTooManyConns = errors.New("mesh: too many connections are open already")

// inbound has the open connections that other nodes have made, after their hello.
type inbound struct {
	byNode         map[string][]net.Conn // oldest first
	nodeOf         map[net.Conn]string
	loggedAt       time.Time // when too many connections were last logged
	closedSinceLog int       // how many were too many since then
}

func newInbound() inbound {
	return inbound{byNode: map[string][]net.Conn{}, nodeOf: map[net.Conn]string{}}
}

// add records a connection that a node has made to this one.
func (in *inbound) add(node string, conn net.Conn) {
	in.byNode[node] = append(in.byNode[node], conn)
	in.nodeOf[conn] = node
}

// remove forgets a connection, if another node has made it. It returns that node, and whether this was its
// last connection.
func (in *inbound) remove(conn net.Conn) (node string, wasLast bool) {
	node, ok := in.nodeOf[conn]
	if !ok {
		return "", false
	}
	delete(in.nodeOf, conn)
	in.byNode[node] = slices.DeleteFunc(in.byNode[node], func(c net.Conn) bool { return c == conn })
	if len(in.byNode[node]) > 0 {
		return node, false
	}
	delete(in.byNode, node)
	return node, true
}

// isFullFor reports whether one more connection from a node would exceed its own limit, or that for all.
func (in *inbound) isFullFor(node string) bool {
	return len(in.byNode[node]) >= inboundPerNode || len(in.nodeOf) >= inboundMax
}

// admit counts an incoming connection, once its node has said who it is. At the limit, for that node or
// for all together, it closes the node's oldest connection: after a network partition, that one is
// probably dead. If the node has none to close, it is refused, so that the others keep theirs.
func (m *Mesh) admit(node string, conn net.Conn) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.conns[conn]; !ok {
		return ErrClosed // it was closed during its hello
	}
	if m.inbound.isFullFor(node) {
		m.inbound.closedSinceLog++
		oldestFirst := m.inbound.byNode[node]
		if len(oldestFirst) == 0 {
			return errTooManyConns
		}
		m.dropLocked(oldestFirst[0])
	}
	m.inbound.add(node, conn)
	return nil
}

// HasConnectionFrom reports whether a connection is open that a node has made.
func (m *Mesh) HasConnectionFrom(node string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.inbound.byNode[node]) > 0
}

// logTooManyConns logs how many connections were closed because there were too many, if any were. It does so
// at most once in tooManyLogEvery.
func (m *Mesh) logTooManyConns(node string, from net.Addr) {
	m.mu.Lock()
	n := m.inbound.closedSinceLog
	now := time.Now()
	loggedRecently := !m.inbound.loggedAt.IsZero() && now.Sub(m.inbound.loggedAt) < tooManyLogEvery
	if n == 0 || loggedRecently {
		m.mu.Unlock()
		return
	}
	m.inbound.loggedAt = now
	m.inbound.closedSinceLog = 0
	m.mu.Unlock()
	m.cfg.Logger.Warn("chronos: too many connections to the cluster port; some were closed",
		"node", node, "from", from, "closed", n, "allowed", inboundPerNode, "allowed_in_all", inboundMax,
		"advice", "let only the other nodes reach the cluster port")
}
