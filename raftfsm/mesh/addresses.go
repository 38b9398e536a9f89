package mesh

import "slices"

// Addr returns the last known address of a node, "" if none is known.
func (m *Mesh) Addr(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.cfg.Node {
		return m.ownAddr // the log may have an earlier one
	}
	return m.addrs[node]
}

// SetOwnAddr sets the address that this node tells the others, if Config.Peers has none.
func (m *Mesh) SetOwnAddr(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ownAddr = addr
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
