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

// HangUp closes the connections for commands that this node has made. The hellos of the next ones tell the
// others its present address.
func (m *Mesh) HangUp() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for conn, to := range m.outbound {
		if to.kind == Commands {
			m.dropLocked(conn)
		}
	}
}

// GuessOwnAddr returns where this node probably is: at the address of its listener or, if that listens on all
// addresses, at the one from which it reaches the others. It returns "" until it has reached one.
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

// noteSource notes from which address this node has made a connection. Loopback does not replace another
// address. Nor does IPv6 replace IPv4, because firewalls more often let it only out.
func (m *Mesh) noteSource(conn net.Conn) {
	local, ok := conn.LocalAddr().(*net.TCPAddr)
	if !ok {
		return
	}
	from := local.AddrPort().Addr().Unmap()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.source.IsValid() || m.source.IsLoopback() || !from.IsLoopback() && (from.Is4() || m.source.Is6()) {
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

// LastAddr is Addr, but for this node it returns what Learn has recorded.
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
	node, addr := h.node, h.addr
	m.mu.Lock()
	defer m.mu.Unlock()
	if addr == "" {
		return
	}
	if _, known := m.addrs[node]; !known {
		if m.knownFromHello = append(m.knownFromHello, node); len(m.knownFromHello) > knownFromHelloMax {
			delete(m.addrs, m.knownFromHello[0])
			delete(m.announced, m.knownFromHello[0])
			m.knownFromHello = m.knownFromHello[1:]
		}
	}
	if before := m.announced[node]; before != "" && before != addr {
		m.dropOutdatedLocked(h)
	}
	m.addrs[node], m.announced[node] = addr, addr
}

// dropOutdatedLocked closes the connections to earlier addresses of a node that has moved. They are dead, or
// lead to a process that the node has replaced. A node without state needs only Raft's. It may also have the
// name by mistake, and must not get the commands for a leader.
func (m *Mesh) dropOutdatedLocked(moved hello) {
	for conn, to := range m.outbound {
		if to.node == moved.node && to.addr != moved.addr && (to.kind == Raft || moved.epoch != "") {
			m.dropLocked(conn)
		}
	}
}
