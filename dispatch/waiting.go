package dispatch

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
)

// startGroup is a start time with the attempts that wait for it, in the order in which they were
// assigned. 10,000 jobs that are due at the full hour share one group, so nothing has to be
// sorted when that hour comes.
type startGroup struct {
	startAt        time.Time  // of all of them
	monotonicStart time.Time  // the same on the monotonic clock
	seq            uint64     // orders groups with the same time
	attempts       []*Attempt // nil for an attempt that was withdrawn
	remaining      int        // how many of attempts are not nil
	heapIndex      int        // position in the heap
}

// maxGroupSpread is how far the monotonic times of two attempts in a group may differ. They differ
// if the wall clock was set between the two assignments.
const maxGroupSpread = time.Millisecond

// waitlist holds waiting attempts, grouped by start time.
type waitlist struct {
	groups      heap.Heap[*startGroup] // the next one first
	byStartTime map[int64]*startGroup  // by StartAt
	size        int
	seq         uint64
}

// newWaitlist returns an empty list of attempts that wait for their start time. Attempts with the
// same time form a group. A heap orders the groups by that time, then by order of creation (seq).
func newWaitlist() waitlist {
	return waitlist{
		byStartTime: map[int64]*startGroup{},
		groups: heap.Heap[*startGroup]{
			Less: func(a, b *startGroup) bool {
				return cmp.Or(a.monotonicStart.Compare(b.monotonicStart), cmp.Compare(a.seq, b.seq)) < 0
			},
			Moved: func(group *startGroup, index int) { group.heapIndex = index },
		},
	}
}

// add puts an attempt into the group of those that wait for the same start time. It begins a new
// group if there is none, or if the system clock was set since the group began: then the same
// StartAt is another time on the monotonic clock.
func (w *waitlist) add(a *Attempt) {
	group := w.byStartTime[a.StartAt.UnixNano()]
	if group == nil || !group.startAt.Equal(a.StartAt) || a.monotonicStart.Sub(group.monotonicStart).Abs() > maxGroupSpread {
		group = w.addGroup(a)
	} else if a.monotonicStart.After(group.monotonicStart) { // no attempt may start early
		group.monotonicStart = a.monotonicStart
		w.groups.Fix(group.heapIndex)
	}
	a.indexInGroup = len(group.attempts)
	a.group = group
	group.attempts = append(group.attempts, a)
	group.remaining++
	w.size++
}

func (w *waitlist) addGroup(a *Attempt) *startGroup {
	w.seq++
	group := &startGroup{startAt: a.StartAt, monotonicStart: a.monotonicStart, seq: w.seq}
	w.byStartTime[a.StartAt.UnixNano()] = group
	w.groups.Push(group)
	return group
}

// remove takes a waiting attempt out of the group of those with the same start time. It leaves a
// nil in its place, so that the others keep their indexes. An empty group is removed, and a large
// one that is mostly nil is compacted.
func (w *waitlist) remove(a *Attempt) {
	group := a.group
	group.attempts[a.indexInGroup] = nil
	a.group = nil
	group.remaining--
	w.size--
	switch {
	case group.remaining == 0:
		w.groups.Remove(group.heapIndex)
		w.removeFromLookup(group)
	case len(group.attempts) > compactMin && group.remaining < len(group.attempts)/2:
		group.compact()
	}
}

// compactMin is the size from which a group releases the memory of withdrawn attempts.
const compactMin = 64

// compact frees memory by dropping the nil entries that removed attempts have left in the group.
// The other attempts keep their order and get new indexes.
func (group *startGroup) compact() {
	rest := make([]*Attempt, 0, group.remaining)
	for _, a := range group.attempts {
		if a != nil {
			a.indexInGroup = len(rest)
			rest = append(rest, a)
		}
	}
	group.attempts = rest
}

func (w *waitlist) removeFromLookup(group *startGroup) {
	if key := group.startAt.UnixNano(); w.byStartTime[key] == group {
		delete(w.byStartTime, key)
	}
}

// first returns the next group, nil if no attempt waits.
func (w *waitlist) first() *startGroup {
	if w.groups.Len() == 0 {
		return nil
	}
	return w.groups.First()
}

// hasAtLeast reports whether at least n waiting attempts are due by the given time. It walks the
// heap of groups (attempts with the same start time) from its root, and skips the branches that are
// not due.
func (w *waitlist) hasAtLeast(by time.Time, n int) bool {
	groups := w.groups.All()
	found := 0
	todo := []int{0}
	for len(todo) > 0 && found < n {
		i := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if i < len(groups) && groups[i].due(by) { // otherwise its children are not due, either
			found += groups[i].remaining
			todo = append(todo, 2*i+1, 2*i+2) // the children of i in the heap
		}
	}
	return found >= n
}

// takeDue removes and returns all attempts that are due, in order.
func (w *waitlist) takeDue(now time.Time) (batch []*Attempt) {
	for w.groups.Len() > 0 && w.groups.First().due(now) {
		batch = w.takeEarliestGroup(batch)
	}
	return batch
}

// takeAll removes and returns all attempts.
func (w *waitlist) takeAll() (batch []*Attempt) {
	for w.groups.Len() > 0 {
		batch = w.takeEarliestGroup(batch)
	}
	return batch
}

// takeEarliestGroup removes the waiting attempts that share the earliest start time, and returns
// batch with them appended. The list must not be empty.
func (w *waitlist) takeEarliestGroup(batch []*Attempt) []*Attempt {
	group := w.groups.Pop()
	w.removeFromLookup(group)
	w.size -= group.remaining
	noGaps := group.remaining == len(group.attempts) // an attempt that was removed earlier leaves a nil
	if batch == nil && noGaps {
		batch = group.attempts // reusing the slice saves a copy
	} else {
		for _, a := range group.attempts {
			if a != nil {
				batch = append(batch, a)
			}
		}
	}
	for _, a := range group.attempts {
		if a != nil {
			a.group = nil // it no longer waits
		}
	}
	return batch
}

// due reports whether the group's start time has come, on the monotonic or on the wall clock. So
// setting the wall clock back delays nothing, and setting it forward makes the group due sooner.
func (group *startGroup) due(now time.Time) bool {
	return !group.monotonicStart.After(now) || !group.startAt.After(now)
}
