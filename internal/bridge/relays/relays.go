// Package relays is what a scheduler knows of the relays of outboxes, whose committed rows are work that it does not
// have yet. It lets those rows go before timers (start.go), keeps a relay from passing rows that are void (void.go), and
// lets signals reach the items that are still rows (signals.go).
package relays

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
)

// A Table is the table of an outbox, as its relays serve it. It must be comparable.
type Table interface {
	// Void deletes the committed rows of a line, and returns the keys of their items, also with an error. It
	// gives up if the database does not answer within a second. Unless the caller insists, it then fails at once until the
	// database has answered.
	Void(ctx context.Context, l Line, insists bool) (keys []string, _ error)
	// FindItem returns the committed row of the item with a key, or nil. It gives up if the database does not answer a first
	// query within a second.
	FindItem(ctx context.Context, job, key string) (*WaitingItem, error)
	// EraseSignals deletes the committed rows of some lines of signals. It gives up as Void does for a caller that insists.
	EraseSignals(ctx context.Context, lines []Line) error
	// Refusals returns the refused signals that a relay has last seen. It does not ask the database.
	Refusals() []Refusals
}

// ErrClosed means that the program has closed the database of a table.
var ErrClosed = errors.New("outbox: the database is closed")

// A Line is the rows of one group of one job. Without a job, it stands for those of the group in all jobs.
type Line struct{ Job, Group string }

// A Relay is one call of outbox.Run.
type Relay struct {
	Table Table
	// PassWaiting returns when the relay has passed the rows that wait now, or makes no progress on them.
	PassWaiting func(context.Context)
}

// A Set has the relays of one scheduler. Its methods are safe for concurrent use.
type Set struct {
	notes func() *duties.Notebook

	mu      sync.Mutex
	running map[*Relay]bool
	// tables counts their relays. A table outlasts its last one, which often stops at the signal, while handlers and
	// requests still cancel and erase.
	tables   map[Table]int
	openedAt time.Time
	runBegan time.Time     // zero before the first Run
	changed  chan struct{} // is closed and replaced when a relay or a Run begins
	readings map[*Reading]bool
	voiding  map[Line]int // how many calls are making each void
}

// NewSet returns an empty set.
func NewSet(notes func() *duties.Notebook) *Set {
	return &Set{
		notes: notes, running: map[*Relay]bool{}, tables: map[Table]int{}, changed: make(chan struct{}),
		readings: map[*Reading]bool{}, voiding: map[Line]int{},
	}
}

// Add adds a relay until remove is called.
func (s *Set) Add(r *Relay) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.tables, func(_ Table, relays int) bool { return relays == 0 }) // or a program that replaces them would collect them
	s.running[r] = true
	s.tables[r.Table]++
	s.notes().Edit(func(n *duties.Notes) { n.Outboxes = max(n.Outboxes, len(s.tables)) })
	s.announce()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.running, r)
		s.tables[r.Table]--
	}
}

// HasTables reports whether a relay has run.
func (s *Set) HasTables() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.tables) > 0
}

// announce wakes those who wait for a change. The caller holds s.mu.
func (s *Set) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}
