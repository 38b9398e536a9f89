package mesh

import (
	"errors"
	"fmt"
	"math"
	"net"
)

// A node that joins with an empty directory may have the name of a removed node, whose process is only cut off. If
// both could vote, there could be two leaders. So each member has a higher number than every earlier member with its
// name (Config.Since), and the mesh refuses a process with a lower number. A node whose list of members is outdated
// may accept a replaced process, but never refuses its successor. The numbers are sent after the identity.

// Joining is the number of a node that has yet to learn its own. It is never refused.
const Joining = math.MaxUint64

var errReplaced = errors.New("mesh: one of the two nodes was removed, and another has its name")

// process identifies the process at the other end of a connection.
type process struct {
	node  string
	since uint64
}

// withNumbers appends two numbers to the texts of a message: this node's own, and the number that it expects of the
// other node.
func (m *Mesh) withNumbers(node string, texts ...string) []string {
	if m.cfg.Since == nil {
		return texts
	}
	ours, known := m.cfg.Since(m.cfg.Node)
	if !known {
		return texts
	}
	expected, _ := m.cfg.Since(node)
	return append(texts, fmt.Sprint(ours, expected))
}

// checkNumbers refuses a connection if one of its ends was replaced. text is what the other has appended in withNumbers.
func (m *Mesh) checkNumbers(conn net.Conn, node, text string) error {
	var theirs, expectedOfUs uint64
	if n, _ := fmt.Sscan(text, &theirs, &expectedOfUs); n < 2 || m.cfg.Since == nil {
		return nil
	}
	if ours, known := m.cfg.Since(m.cfg.Node); known && ours < expectedOfUs {
		m.cfg.OnReplaced()
		return errReplaced
	}
	expected, _ := m.cfg.Since(node)
	m.mu.Lock()
	defer m.mu.Unlock()
	if theirs < expected {
		if addr := m.announced[node]; addr != "" { // a survey may have found the replaced process
			m.addrs[node] = addr
		}
		return errReplaced
	}
	if _, open := m.conns[conn]; open {
		m.processes[conn] = process{node, theirs}
	}
	return nil
}

// DropReplaced closes the connections of processes that were replaced after they had connected. since has the numbers
// of the members.
func (m *Mesh) DropReplaced(since map[string]uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for conn, h := range m.processes {
		switch expected := since[h.node]; {
		case h.since == Joining && expected > 0:
			m.processes[conn] = process{h.node, expected}
		case h.since < expected:
			m.dropLocked(conn)
		}
	}
}
