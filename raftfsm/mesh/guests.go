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
	guestsPerNode = 32
	guestsMax     = 1024
	// guestsQuiet is the least time between two log messages about too many connections.
	guestsQuiet = time.Minute
)

var errCrowd = errors.New("mesh: too many connections are open already")

// guests are the open connections that other nodes have made, after their hello.
type guests struct {
	byNode map[string][]net.Conn // oldest first
	of     map[net.Conn]string
	said   time.Time // when too many connections were last logged
	unsaid int       // how many were too many since then
}

func newGuests() guests {
	return guests{byNode: map[string][]net.Conn{}, of: map[net.Conn]string{}}
}

func (g *guests) add(node string, conn net.Conn) {
	g.byNode[node] = append(g.byNode[node], conn)
	g.of[conn] = node
}

// remove forgets a connection, if another node has made it. If that node has no other one, remove
// returns its name.
func (g *guests) remove(conn net.Conn) (left string) {
	node, ok := g.of[conn]
	if !ok {
		return ""
	}
	delete(g.of, conn)
	others := slices.DeleteFunc(g.byNode[node], func(c net.Conn) bool { return c == conn })
	g.byNode[node] = others
	if len(others) > 0 {
		return ""
	}
	delete(g.byNode, node)
	return node
}

// full reports whether a node's next connection is one too many. oldest is the node's own
// connection to close for it, nil if it has none.
func (g *guests) full(node string) (yes bool, oldest net.Conn) {
	have := g.byNode[node]
	if len(have) < guestsPerNode && len(g.of) < guestsMax {
		return false, nil
	}
	if len(have) == 0 {
		return true, nil
	}
	return true, have[0]
}

// admit accepts a connection after its hello. If the node has too many, its oldest one is closed:
// after a network partition, the other end of that is probably gone. If all nodes together have too
// many, a node without a connection is refused, so that the others keep theirs.
func (m *Mesh) admit(node string, conn net.Conn) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.conns[conn]; !ok {
		return ErrClosed // it was closed during its hello
	}
	full, oldest := m.guests.full(node)
	switch {
	case full && oldest == nil:
		m.guests.unsaid++
		return errCrowd
	case full:
		m.guests.unsaid++
		m.dropLocked(oldest)
	}
	m.guests.add(node, conn)
	return nil
}

// HasConnectionFrom reports whether a connection is open that a node has made.
func (m *Mesh) HasConnectionFrom(node string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.guests.byNode[node]) > 0
}

// logCrowd logs that there were too many connections, at most once in guestsQuiet.
func (m *Mesh) logCrowd(node string, from net.Addr) {
	m.mu.Lock()
	n, now := m.guests.unsaid, time.Now()
	if n == 0 || !m.guests.said.IsZero() && now.Sub(m.guests.said) < guestsQuiet {
		m.mu.Unlock()
		return
	}
	m.guests.said, m.guests.unsaid = now, 0
	m.mu.Unlock()
	m.cfg.Logger.Warn("chronos: too many connections to the cluster port; some were closed",
		"node", node, "from", from, "closed", n, "allowed", guestsPerNode, "allowed_in_all", guestsMax)
}
