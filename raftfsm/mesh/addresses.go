package mesh

import (
	"net"
	"net/netip"
	"slices"
)

// Addr returns the last known address of a node, "" if none is known.
func (m *Mesh) Addr(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.cfg.Node {
		return m.ownAddr // the log may have an earlier one
	}
	return m.addrs[node]
}

// SetOwnAddr sets the address that this node tells the others, if Config.Peers has none. If the address
// is new, it calls HangUp.
func (m *Mesh) SetOwnAddr(addr string) {
	m.mu.Lock()
	before := m.ownAddr
	m.ownAddr = addr
	m.mu.Unlock()
	if before != addr {
		m.HangUp()
	}
}

// HangUp closes the connections for commands that this node has made. The hellos of the next connections tell the
// other nodes its present address.
func (m *Mesh) HangUp() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for conn, to := range m.outbound {
		if to.kind == Commands {
			m.dropLocked(conn)
		}
	}
}

// GuessOwnAddr returns the probable address of this node, which is the address of its listener. If the listener
// accepts all IP addresses, it takes the IP address from which this node reaches the others, and returns "" until
// the node has made a connection.
func (m *Mesh) GuessOwnAddr() string {
	listens := m.cfg.Listener.Addr().String()
	at, err := netip.ParseAddrPort(listens)
	if err != nil || !at.Addr().IsUnspecified() {
		return listens
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.source.IsValid() {
		return ""
	}
	return netip.AddrPortFrom(m.source, at.Port()).String()
}

// noteSource notes from which address this node has made a connection. Loopback does not replace another address.
// Nor does IPv6 replace IPv4, because firewalls more often block incoming IPv6.
func (m *Mesh) noteSource(conn net.Conn) {
	local, ok := conn.LocalAddr().(*net.TCPAddr)
	if !ok {
		return
	}
	from := local.AddrPort().Addr().Unmap()
	m.mu.Lock()
	defer m.mu.Unlock()
	hasSource := m.source.IsValid() && !m.source.IsLoopback()
	isAsGood := !from.IsLoopback() && (from.Is4() || m.source.Is6())
	if !hasSource || isAsGood {
		m.source = from
	}
}

// DialAddr returns the address at which Dial connects to a node, "" if none is known.
func (m *Mesh) DialAddr(node string) string {
	addr := m.Addr(node)
	if m.cfg.Route == nil || node == m.cfg.Node || addr == "" {
		return addr
	}
	return m.cfg.Route(node, addr)
}

// LastAddr returns the recorded address of a node, "" if none is known. For this node, it returns what Learn has
// recorded, which may differ from the present address.
func (m *Mesh) LastAddr(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addrs[node]
}

// Forget deletes the address of a node that has left, unless it is configured or has come back.
func (m *Mesh) Forget(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cfg.Peers[node] == "" && len(m.inbound.byNode[node]) == 0 {
		delete(m.addrs, node)
		delete(m.announced, node)
	}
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
func (m *Mesh) noteAddress(h hello) {
	node := h.node
	addr := h.addr
	m.mu.Lock()
	defer m.mu.Unlock()
	if addr == "" {
		return
	}
	if _, known := m.addrs[node]; !known {
		m.knownFromHello = append(m.knownFromHello, node)
		if len(m.knownFromHello) > knownFromHelloMax {
			delete(m.addrs, m.knownFromHello[0])
			delete(m.announced, m.knownFromHello[0])
			m.knownFromHello = m.knownFromHello[1:]
		}
	}
	if before := m.announced[node]; before != "" && before != addr {
		m.dropOutdatedLocked(h)
	}
	m.addrs[node] = addr
	m.announced[node] = addr
}

// dropOutdatedLocked closes the connections to earlier addresses of a node that has moved. They are dead, or lead to
// a process that the node has replaced. If the node has no state, only Raft's connections are closed: it may have
// the name by mistake, and must not get the commands for a leader.
func (m *Mesh) dropOutdatedLocked(moved hello) {
	for conn, to := range m.outbound {
		if to.node == moved.node && to.addr != moved.addr && (to.kind == Raft || moved.epoch != "") {
			m.dropLocked(conn)
		}
	}
}
