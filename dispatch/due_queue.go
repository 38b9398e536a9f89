package dispatch

import (
	"cmp"
	"slices"
	"time"
)

// dueQueue holds the attempts whose start time has come, until they start. Usually that takes
// microseconds, but the pacer can make it long. Higher priorities come first. Among equal ones, handlers
// take turns, and so do the start times of one handler: a crowd does not hold up a job that is due later.
type dueQueue struct {
	lanes map[laneKey]*lane
	turns []*lane // those with attempts, in the order in which they are tried
	size  int
	clock uint64 // counts the turns that were given
}

// laneKey names the attempts that are expected to behave alike. Webhooks have no handler.
type laneKey struct {
	handler  string
	priority int
}

// lane holds the due attempts of one handler and priority.
type lane struct {
	laneKey
	pace
	batches []*dueBatch // in the order of their turns
	newest  *dueBatch   // the one that was added to last
	size    int
	since   uint64 // dueQueue.clock when it began to wait for its next turn
}

// dueBatch has attempts with the same start time, and those that were withdrawn from it.
type dueBatch struct {
	startAt  time.Time
	attempts []*Attempt
}

// laneOf returns the lane of an attempt.
func (q *dueQueue) laneOf(a *Attempt) *lane {
	key := laneKey{a.Handler, a.Priority}
	if a.Webhook != nil {
		key.handler = ""
	}
	l := q.lanes[key]
	if l == nil {
		l = &lane{laneKey: key}
		q.lanes[key] = l
	}
	return l
}

func (q *dueQueue) add(l *lane, a *Attempt) {
	if l.size == 0 {
		q.giveLastTurn(l)
	}
	if l.newest == nil || len(l.newest.attempts) == 0 || !l.newest.startAt.Equal(a.StartAt) {
		l.newest = &dueBatch{startAt: a.StartAt}
		l.batches = append(l.batches, l.newest)
	}
	l.newest.attempts = append(l.newest.attempts, a)
	a.lane, a.isDue = l, true
	l.size++
	q.size++
}

// giveLastTurn puts a lane behind all others with its priority or a higher one.
func (q *dueQueue) giveLastTurn(l *lane) {
	q.clock++
	l.since = q.clock
	at := len(q.turns)
	for at > 0 && q.turns[at-1].priority < l.priority {
		at--
	}
	q.turns = slices.Insert(q.turns, at, l)
}

// mostNeglected returns the lane that has waited longest for its turn. There must be one.
func (q *dueQueue) mostNeglected() *lane {
	return slices.MinFunc(q.turns, func(a, b *lane) int { return cmp.Compare(a.since, b.since) })
}

// takeTurn takes a lane out of the order of turns.
func (q *dueQueue) takeTurn(l *lane) {
	at := slices.Index(q.turns, l)
	q.turns = slices.Delete(q.turns, at, at+1)
}

// remove takes an attempt out of the queue. Its batch drops it later.
func (q *dueQueue) remove(a *Attempt) {
	l := a.lane
	a.isDue = false
	q.size--
	if l.size--; l.size == 0 {
		l.batches, l.newest = nil, nil
		q.takeTurn(l)
	}
}

// take removes and returns the next attempt of a lane that has one.
func (q *dueQueue) take(l *lane) *Attempt {
	for {
		b := l.batches[0]
		a := b.attempts[0]
		b.attempts[0], b.attempts = nil, b.attempts[1:] // so that a long handler does not keep the others in memory
		if len(b.attempts) == 0 {
			l.batches = l.batches[1:]
		} else if len(l.batches) > 1 {
			l.batches = append(l.batches[1:], b)
		}
		if !a.isDue {
			continue
		}
		if q.remove(a); l.size > 0 && len(q.turns) > 1 {
			q.takeTurn(l)
			q.giveLastTurn(l)
		}
		return a
	}
}

// takeIf removes and returns the attempts for which want returns true.
func (q *dueQueue) takeIf(want func(*Attempt) bool) (out []*Attempt) {
	for _, l := range slices.Clone(q.turns) {
		for _, b := range l.batches {
			for _, a := range b.attempts {
				if a.isDue && want(a) {
					q.remove(a)
					out = append(out, a)
				}
			}
		}
	}
	return out
}
