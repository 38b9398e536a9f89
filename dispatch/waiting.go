package dispatch

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/internal/heap"
)

// moment is a start time with the attempts that wait for it, in the order in which they were
// assigned. 10,000 jobs that are due at the full hour share one moment, so nothing has to be
// sorted when it comes.
type moment struct {
	startAt  time.Time  // of all of them
	at       time.Time  // the same on the monotonic clock
	seq      uint64     // orders moments with the same time
	attempts []*Attempt // nil for an attempt that was withdrawn
	left     int        // how many of attempts are not nil
	index    int        // position in the heap
}

// sameMoment is how far the monotonic times of two attempts in a moment may differ. They differ
// if the wall clock was set between the two assignments.
const sameMoment = time.Millisecond

// waitlist holds waiting attempts by moment.
type waitlist struct {
	next   heap.Heap[*moment] // the next one first
	newest map[int64]*moment  // by StartAt
	size   int
	seq    uint64
}

func newWaitlist() waitlist {
	return waitlist{
		newest: map[int64]*moment{},
		next: heap.Heap[*moment]{
			Less:  func(a, b *moment) bool { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.seq, b.seq)) < 0 },
			Moved: func(m *moment, index int) { m.index = index },
		},
	}
}

// add lets an attempt wait for its start time, together with the others that have the same one.
func (w *waitlist) add(a *Attempt) {
	m := w.newest[a.StartAt.UnixNano()]
	if m == nil || !m.startAt.Equal(a.StartAt) || a.at.Sub(m.at).Abs() > sameMoment {
		m = w.addMoment(a)
	} else if a.at.After(m.at) { // no attempt may start early
		m.at = a.at
		w.next.Fix(m.index)
	}
	a.moment, a.index = m, len(m.attempts)
	m.attempts = append(m.attempts, a)
	m.left++
	w.size++
}

func (w *waitlist) addMoment(a *Attempt) *moment {
	w.seq++
	m := &moment{startAt: a.StartAt, at: a.at, seq: w.seq}
	w.newest[a.StartAt.UnixNano()] = m
	w.next.Push(m)
	return m
}

// remove takes an attempt out of the list before its start time. If no other attempt waits for that
// time, its moment is removed, too.
func (w *waitlist) remove(a *Attempt) {
	m := a.moment
	m.attempts[a.index] = nil
	a.moment = nil
	m.left--
	w.size--
	switch {
	case m.left == 0:
		w.next.Remove(m.index)
		w.forgetMoment(m)
	case len(m.attempts) > compactMin && m.left < len(m.attempts)/2:
		m.compact()
	}
}

// compactMin is the size from which a moment releases the memory of withdrawn attempts.
const compactMin = 64

// compact removes the gaps that withdrawn attempts have left.
func (m *moment) compact() {
	rest := make([]*Attempt, 0, m.left)
	for _, a := range m.attempts {
		if a != nil {
			a.index = len(rest)
			rest = append(rest, a)
		}
	}
	m.attempts = rest
}

func (w *waitlist) forgetMoment(m *moment) {
	if key := m.startAt.UnixNano(); w.newest[key] == m {
		delete(w.newest, key)
	}
}

// first returns the next moment, nil if no attempt waits.
func (w *waitlist) first() *moment {
	if w.next.Len() == 0 {
		return nil
	}
	return w.next.First()
}

// hasAtLeast reports whether n or more attempts are due at a time. It looks only at moments that
// are due by then, however many others wait.
func (w *waitlist) hasAtLeast(then time.Time, least int) bool {
	moments := w.next.All()
	found, todo := 0, []int{0}
	for len(todo) > 0 && found < least {
		i := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if i < len(moments) && moments[i].due(then) { // otherwise those behind it are not due, either
			found += moments[i].left
			todo = append(todo, 2*i+1, 2*i+2)
		}
	}
	return found >= least
}

// takeDue removes and returns all attempts that are due, in order.
func (w *waitlist) takeDue(now time.Time) (batch []*Attempt) {
	for w.next.Len() > 0 && w.next.First().due(now) {
		batch = w.takeFirst(batch)
	}
	return batch
}

// takeAll removes and returns all attempts.
func (w *waitlist) takeAll() (batch []*Attempt) {
	for w.next.Len() > 0 {
		batch = w.takeFirst(batch)
	}
	return batch
}

// takeFirst removes the next moment, and appends its attempts to batch.
func (w *waitlist) takeFirst(batch []*Attempt) []*Attempt {
	m := w.next.Pop()
	w.forgetMoment(m)
	w.size -= m.left
	if batch == nil && m.left == len(m.attempts) {
		batch = m.attempts
	} else {
		for _, a := range m.attempts {
			if a != nil {
				batch = append(batch, a)
			}
		}
	}
	for _, a := range m.attempts {
		if a != nil {
			a.moment = nil
		}
	}
	return batch
}

// due reports whether a moment has come, on the monotonic or on the wall clock. So setting the
// wall clock back delays nothing, and after it is set forward, the moment comes at the new
// time.
func (m *moment) due(now time.Time) bool {
	return !m.at.After(now) || !m.startAt.After(now)
}
