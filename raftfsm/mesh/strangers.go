package mesh

import (
	"maps"
	"time"
)

// Stranger is a node that has the ID of this cluster, and another identity or epoch.
type Stranger struct {
	Node string `json:"node"`
	Addr string `json:"addr"`
}

const (
	// A stranger counts when it has been met for strangerAfter, because the survivors of a recovery differ for a
	// moment. It is forgotten after strangerMemory, which exceeds the longest pause between Raft's attempts.
	strangerAfter  = 3 * time.Second
	strangerMemory = 15 * time.Second
	strangersMax   = 32
)

// meetings says when a stranger was met.
type meetings struct{ first, last time.Time }

// NoteStranger notes that this node has met one of another cluster.
func (m *Mesh) NoteStranger(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetStrangersLocked()
	s := Stranger{node, addr}
	met, known := m.strangers[s]
	if met.last = time.Now(); !known {
		met.first = met.last
	}
	if known || len(m.strangers) < strangersMax && len(node) <= maxText && len(addr) <= maxText {
		m.strangers[s] = met
	}
}

func (m *Mesh) forgetStrangersLocked() {
	maps.DeleteFunc(m.strangers, func(_ Stranger, met meetings) bool { return time.Since(met.last) > strangerMemory })
}

// Strangers lists the nodes of other clusters with this ID that this node keeps meeting, at most 32.
func (m *Mesh) Strangers() (list []Stranger) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetStrangersLocked()
	for s, met := range m.strangers {
		if met.last.Sub(met.first) >= strangerAfter {
			list = append(list, s)
		}
	}
	return list
}
