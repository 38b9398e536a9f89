package storage

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// Barred lists the nodes that must not come back with their old state: a person has removed them, or they have lost
// their disk. The leader keeps the list in its own seat, so it needs no feature level. Of the lists in all seats, the
// newest counts.
type Barred struct {
	Version uint64
	names   string // oldest first
}

// BarredMax is how many names the list holds. Each change of the members writes it to the log again.
const BarredMax = 100

const nameMark = " " // separates the names; no name of a node has a space

// BarredOf returns the list that is in force.
func BarredOf(conf raft.Configuration) (newest Barred) {
	for _, s := range conf.Servers {
		if b := SeatOf(s).Barred; b.Version > newest.Version {
			newest = b
		}
	}
	return newest
}

// Has reports whether a node is in the list.
func (b Barred) Has(node string) bool { return slices.Contains(strings.Fields(b.names), node) }

// With returns the list with a node. A full list loses its oldest name.
func (b Barred) With(node string) Barred {
	if b.Has(node) {
		return b
	}
	names := append(strings.Fields(b.names), node)
	if len(names) > BarredMax {
		names = names[len(names)-BarredMax:]
	}
	return Barred{b.Version + 1, strings.Join(names, nameMark)}
}

// Without returns the list without a node.
func (b Barred) Without(node string) Barred {
	if !b.Has(node) {
		return b
	}
	names := slices.DeleteFunc(strings.Fields(b.names), func(name string) bool { return name == node })
	return Barred{b.Version + 1, strings.Join(names, nameMark)}
}
