package relays

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
)

// Deleting a row does not stop a relay that has read it. So a relay announces a Reading before it looks whether its rows
// are still there, and a call that makes rows void spoils the readings of their line. It then waits for those that were
// already storing, so that it finds their items. For the relays of other nodes, it raises a fence in the log.

// fenceCount bounds the records of fences. A line that shares its fence with a void one is only read again.
const fenceCount = 4096

// Fence returns the number of the fence that is raised when the rows of the line become void. It is a stored form.
func (l Line) Fence() uint32 { return crc32.ChecksumIEEE([]byte(l.Job+"\x00"+l.Group)) % fenceCount }

// inAllJobs returns the line that an erasure of the group makes void.
func (l Line) inAllJobs() Line { return Line{Group: l.Group} }

// Fences returns the numbers of the fences that stop a row of the line.
func (l Line) Fences() []uint32 { return []uint32{l.Fence(), l.inAllJobs().Fence()} }

// A Reading is the time in which a relay has rows of some lines in its hands.
type Reading struct {
	// Sequence is that of the state when the reading began.
	Sequence uint64

	set       *Set
	isSpoiled map[Line]bool // has each of its lines, and their groups in all jobs
	isStoring bool
	stored    chan struct{}
}

// Read begins a reading. The caller then calls BeginStoring at most once, and Stored and End in any case.
func (s *Set) Read(lines []Line, sequence uint64) *Reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &Reading{Sequence: sequence, set: s, isSpoiled: map[Line]bool{}, stored: make(chan struct{})}
	for _, l := range lines {
		if l.Group != "" {
			r.isSpoiled[l] = s.voiding[l] > 0
			r.isSpoiled[l.inAllJobs()] = s.voiding[l.inAllJobs()] > 0
		}
	}
	s.readings[r] = true
	return r
}

// BeginStoring returns a function that reports whether the rows of a line may have become void. Those must be read again.
func (r *Reading) BeginStoring() (mayBeVoid func(Line) bool) {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	r.isStoring = true
	isSpoiled := maps.Clone(r.isSpoiled)
	return func(l Line) bool { return isSpoiled[l] || isSpoiled[l.inAllJobs()] }
}

// Stored says that the relay gives the scheduler no further row of this reading.
func (r *Reading) Stored() { close(r.stored) }

// IsSpoiled reports whether a call may have deleted some of the rows.
func (r *Reading) IsSpoiled() bool {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(r.isSpoiled)), true)
}

// End ends the reading.
func (r *Reading) End() {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	delete(r.set.readings, r)
}

// WhileVoid calls deleteRows, and keeps the relays from storing rows of the lines that they read before it has returned.
// Afterwards, no such row is on its way from this node.
func (s *Set) WhileVoid(ctx context.Context, lines []Line, deleteRows func()) error {
	storing := s.beginVoid(lines)
	deleteRows()
	s.endVoid(lines)
	for _, r := range storing {
		select {
		case <-r.stored:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *Set) beginVoid(lines []Line) (storing []*Reading) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range lines {
		s.voiding[l]++
		for r := range s.readings {
			if _, has := r.isSpoiled[l]; !has {
				continue
			}
			r.isSpoiled[l] = true
			if r.isStoring {
				storing = append(storing, r)
			}
		}
	}
	return storing
}

func (s *Set) endVoid(lines []Line) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range lines {
		if s.voiding[l]--; s.voiding[l] == 0 {
			delete(s.voiding, l)
		}
	}
}

// Voided is the outcome of [Set.Void].
type Voided struct {
	HasTables bool
	Keys      []string // of the deleted rows; some may be items already
	// Unanswered is why a table may still have rows of the line.
	Unanswered error
}

// VoidWith returns the lines whose readings are spoiled when the rows of l become void. An erasure deletes signals, too.
func (l Line) VoidWith() []Line {
	if l.Job == "" {
		return []Line{l, Signals}
	}
	return []Line{l}
}

// Void deletes the committed rows of a line in all tables. It fails only if ctx ends.
func (s *Set) Void(ctx context.Context, l Line, insists bool) (out Voided, err error) {
	tables := s.awaitedTables(ctx)
	if out.HasTables = len(tables) > 0; !out.HasTables {
		return out, nil
	}
	err = s.WhileVoid(ctx, l.VoidWith(), func() {
		out.Unanswered = s.askEach(tables, func(t Table) error {
			keys, err := t.Void(ctx, l, insists)
			s.mu.Lock()
			defer s.mu.Unlock()
			out.Keys = append(out.Keys, keys...)
			return err
		})
	})
	return out, cmp.Or(err, ctx.Err())
}

// awaitedTables returns the tables, with those that are about to come.
func (s *Set) awaitedTables(ctx context.Context) []Table {
	s.awaitTables(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.tables))
}

// askEach asks some tables at once, so that they share their second, and joins the errors.
func (s *Set) askEach(tables []Table, ask func(Table) error) (unanswered error) {
	var all sync.WaitGroup
	for _, t := range tables {
		all.Go(func() {
			err := ask(t)
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.tables[t] == 0 && errors.Is(err, ErrClosed) { // the program is done with this outbox
				delete(s.tables, t)
			} else {
				unanswered = errors.Join(unanswered, err)
			}
		})
	}
	all.Wait()
	return unanswered
}
