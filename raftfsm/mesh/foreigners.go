package mesh

import (
	"maps"
	"time"
)

// Foreigner is a node that has the ID of this cluster, and another identity or epoch.
type Foreigner struct {
	Node string `json:"node"`
	Addr string `json:"addr"`
}

const (
	// A foreigner counts when it has been met for foreignerAfter, because the survivors of a recovery differ for a
	// moment. It is forgotten after foreignerMemory, which exceeds the longest pause between Raft's attempts.
	foreignerAfter  = 3 * time.Second
	foreignerMemory = 15 * time.Second
	foreignersMax   = 32
)

// meetings says when a foreigner was met.
type meetings struct{ first, last time.Time }

// NoteForeigner notes that this node has met a node of another cluster.
func (m *Mesh) NoteForeigner(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetForeignersLocked()
	s := Foreigner{node, addr}
	met, known := m.foreigners[s]
	met.last = time.Now()
	if !known {
		met.first = met.last
	}
	fits := len(m.foreigners) < foreignersMax && len(node) <= maxText && len(addr) <= maxText
	if known || fits {
		m.foreigners[s] = met
	}
}

func (m *Mesh) forgetForeignersLocked() {
	maps.DeleteFunc(m.foreigners, func(_ Foreigner, met meetings) bool { return time.Since(met.last) > foreignerMemory })
}

// Foreigners lists the nodes of other clusters with this ID that this node keeps meeting, at most 32.
func (m *Mesh) Foreigners() (list []Foreigner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetForeignersLocked()
	for s, met := range m.foreigners {
		if met.last.Sub(met.first) >= foreignerAfter {
			list = append(list, s)
		}
	}
	return list
}
