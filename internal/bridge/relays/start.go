package relays

import (
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
)

// After an outage, a waiting row may settle what an overdue timer is about to decide: the order is paid, or the reminder
// is moved. A program starts its relay beside Run, in no certain order, so the notes say how many tables to expect.

const (
	// longestHold is how long timers wait for rows.
	longestHold = 30 * time.Second
	// relayPatience is how long after New, and after the beginning of Run, an expected relay may come.
	relayPatience = time.Second
	// forgetAfter is how long a Run lasts before the relays that have not come count as gone from the program.
	forgetAfter = time.Minute
)

// NoteOpen notes that the scheduler is open, so that the program can start its relays.
func (s *Set) NoteOpen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.openedAt = time.Now()
}

// Age returns for how long the scheduler has been open, and whether a hold of that time may still last.
func (s *Set) Age() (age time.Duration, isRecent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.openedAt.IsZero() { // a cluster may plan during New
		age = time.Since(s.openedAt)
	}
	return age, age < longestHold
}

// awaitTables lets the first calls and attempts of a program wait for the relays that are about to come.
func (s *Set) awaitTables(ctx context.Context) {
	for {
		s.mu.Lock()
		left := relayPatience - min(time.Since(s.openedAt), time.Since(s.runBegan))
		tables, changed := len(s.tables), s.changed
		s.mu.Unlock()
		if left <= 0 || tables >= s.Expected() {
			return
		}
		select {
		case <-changed:
		case <-time.After(left):
		case <-ctx.Done():
			return
		}
	}
}

// Expected returns for how many tables the program runs relays.
func (s *Set) Expected() (tables int) {
	s.notes().Edit(func(n *duties.Notes) { tables = n.Outboxes })
	return tables
}

// BeginRun notes that Run lasts until end is called.
func (s *Set) BeginRun() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runBegan = time.Now()
	s.announce()
	forget := time.AfterFunc(forgetAfter, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.notes().Edit(func(n *duties.Notes) { n.Outboxes = len(s.tables) })
	})
	return func() { forget.Stop() }
}

// Hold returns the function that waits until timers may go on after an outage, or nil if they need not wait.
func (s *Set) Hold() func(context.Context) {
	expected := s.Expected()
	if expected == 0 {
		return nil
	}
	return func(ctx context.Context) { s.awaitRows(ctx, expected) }
}

// awaitRows waits for the relays of some number of tables to come, and to pass the rows that wait.
func (s *Set) awaitRows(ctx context.Context, expected int) {
	ctx, cancel := context.WithTimeout(ctx, longestHold)
	defer cancel()
	var passing sync.WaitGroup
	defer passing.Wait()
	for asked := map[Table]bool{}; ; {
		s.mu.Lock()
		for r := range s.running {
			if !asked[r.Table] {
				asked[r.Table] = true
				passing.Go(func() { r.PassWaiting(ctx) })
			}
		}
		runBegan, changed := s.runBegan, s.changed
		s.mu.Unlock()
		if len(asked) >= expected {
			return
		}
		var tooLate <-chan time.Time
		if !runBegan.IsZero() { // the leader of a cluster may plan before its own Run
			tooLate = time.After(time.Until(runBegan.Add(relayPatience)))
		}
		select {
		case <-changed:
		case <-tooLate:
			return
		case <-ctx.Done():
			return
		}
	}
}
