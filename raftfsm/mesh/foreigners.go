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
	// A Foreigner is listed only when it has been seen for foreignerAfter, because the survivors of a recovery have
	// different epochs for a moment. It is forgotten after foreignerMemory, which exceeds the longest pause between
	// Raft's attempts.
	foreignerAfter  = 3 * time.Second
	foreignerMemory = 15 * time.Second
	foreignersMax   = 32
)

// sightings says when a node of another cluster was first and last seen.
type sightings struct{ first, last time.Time }

// NoteForeigner notes that this node has seen a node of another cluster.
func (m *Mesh) NoteForeigner(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetForeignersLocked()
	s := Foreigner{node, addr}
	seen, known := m.foreigners[s]
	seen.last = time.Now()
	if !known {
		seen.first = seen.last
	}
	fits := len(m.foreigners) < foreignersMax && len(node) <= maxText && len(addr) <= maxText
	if known || fits {
		m.foreigners[s] = seen
	}
}

func (m *Mesh) forgetForeignersLocked() {
	maps.DeleteFunc(m.foreigners, func(_ Foreigner, seen sightings) bool { return time.Since(seen.last) > foreignerMemory })
}

// Foreigners lists the nodes of other clusters with this ID that this node sees repeatedly, at most 32.
func (m *Mesh) Foreigners() (list []Foreigner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetForeignersLocked()
	for s, seen := range m.foreigners {
		if seen.last.Sub(seen.first) >= foreignerAfter {
			list = append(list, s)
		}
	}
	return list
}
