package relays

import (
	"context"
	"encoding/hex"
	"sync"
	"time"
)

// Signals stands for the rows of all signals in a Reading, because they know no group. Each erasure spoils it. No group has
// this name, which is a control character.
var Signals = Line{Group: "\x01"}

// SignalLine returns the line of the signals for the item of a job, whose key has some store.BareHash. It is a stored form.
// The hash is what remains of a key that has outlived its record, so an erasure can name the line of that, too.
func SignalLine(job string, keyHash []byte) Line {
	return Line{Job: job, Group: Signals.Group + hex.EncodeToString(keyHash)}
}

// A WaitingItem is the committed row of an item.
type WaitingItem struct {
	IsHeld bool
	// AddSignal commits the row of a signal for the item, with the actor of ctx, unless the item's row is gone or void by
	// now. It waits for at most a second.
	AddSignal func(ctx context.Context, name string, value []byte) (isAdded bool, _ error)
}

// Refusals counts the rows of the signals for one job that the scheduler has refused.
type Refusals struct {
	Table, Job string
	Count      int
	Since      time.Time // when the oldest was written
}

// FindItem looks in all tables for the row of the item with a key. If it finds none, unanswered is why there may be one.
func (s *Set) FindItem(ctx context.Context, job, key string) (item *WaitingItem, hasTables bool, unanswered error) {
	tables := s.awaitedTables(ctx)
	var first sync.Once
	unanswered = s.askEach(tables, func(t Table) error {
		found, err := t.FindItem(ctx, job, key)
		if found != nil {
			first.Do(func() { item = found })
		}
		return err
	})
	return item, len(tables) > 0, unanswered
}

// EraseSignals deletes the rows of some lines of signals in all tables. Afterwards, none is on its way from this node.
func (s *Set) EraseSignals(ctx context.Context, lines []Line) (unanswered error) {
	tables := s.awaitedTables(ctx)
	err := s.WhileVoid(ctx, []Line{Signals}, func() {
		unanswered = s.askEach(tables, func(t Table) error { return t.EraseSignals(ctx, lines) })
	})
	if err != nil {
		return err
	}
	return unanswered
}

// Refusals returns the refused signals that the relays have last seen in their tables.
func (s *Set) Refusals() (all []Refusals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.tables {
		all = append(all, t.Refusals()...)
	}
	return all
}
