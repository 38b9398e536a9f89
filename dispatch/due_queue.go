package dispatch

import (
	"cmp"
	"slices"
	"time"
)

// dueQueue holds the attempts whose start time has come, until they start. Usually that takes
// microseconds, but the pacer can make it long. Higher priorities come first. Among equal ones, handlers
// take turns, and so do the start times of one handler: a crowd does not delay a job that is due later.
type dueQueue struct {
	queues map[queueKey]*handlerQueue
	turns  []*handlerQueue // the queues that have attempts, in the order in which they are tried
	size   int
	clock  uint64 // counts the turns that were given
}

// queueKey names the attempts that are expected to behave alike. Webhooks have no handler.
type queueKey struct {
	handler  string
	priority int
}

// handlerQueue holds the due attempts of one handler and priority.
type handlerQueue struct {
	queueKey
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

// queueOf returns the queue for an attempt's handler and priority, and creates it if needed.
func (q *dueQueue) queueOf(a *Attempt) *handlerQueue {
	key := queueKey{a.Handler, a.Priority}
	if a.Webhook != nil {
		key.handler = ""
	}
	h := q.queues[key]
	if h == nil {
		h = &handlerQueue{queueKey: key}
		q.queues[key] = h
	}
	return h
}

func (q *dueQueue) add(h *handlerQueue, a *Attempt) {
	if h.size == 0 {
		q.giveLastTurn(h)
	}
	if h.newest == nil || len(h.newest.attempts) == 0 || !h.newest.startAt.Equal(a.StartAt) {
		h.newest = &dueBatch{startAt: a.StartAt}
		h.batches = append(h.batches, h.newest)
	}
	h.newest.attempts = append(h.newest.attempts, a)
	a.queue = h
	a.isDue = true
	h.size++
	q.size++
}

// giveLastTurn puts h behind all queues with the same or a higher priority.
func (q *dueQueue) giveLastTurn(h *handlerQueue) {
	q.clock++
	h.since = q.clock
	at := len(q.turns)
	for at > 0 && q.turns[at-1].priority < h.priority {
		at--
	}
	q.turns = slices.Insert(q.turns, at, h)
}

// mostNeglected returns the queue that has waited longest for its turn. q.turns must not be empty.
func (q *dueQueue) mostNeglected() *handlerQueue {
	return slices.MinFunc(q.turns, func(a, b *handlerQueue) int { return cmp.Compare(a.since, b.since) })
}

// takeTurn takes a handler's queue out of the order of turns.
func (q *dueQueue) takeTurn(h *handlerQueue) {
	at := slices.Index(q.turns, h)
	q.turns = slices.Delete(q.turns, at, at+1)
}

// remove takes an attempt out of the queue. Its batch drops it later.
func (q *dueQueue) remove(a *Attempt) {
	h := a.queue
	a.isDue = false
	q.size--
	h.size--
	if h.size == 0 {
		h.batches = nil
		h.newest = nil
		q.takeTurn(h)
	}
}

// take removes and returns the next attempt of h, which must not be empty.
func (q *dueQueue) take(h *handlerQueue) *Attempt {
	for {
		b := h.batches[0]
		a := b.attempts[0]
		b.attempts[0], b.attempts = nil, b.attempts[1:] // so that a long handler does not keep the others in memory
		if len(b.attempts) == 0 {
			h.batches = h.batches[1:]
		} else if len(h.batches) > 1 {
			h.batches = append(h.batches[1:], b)
		}
		if !a.isDue {
			continue
		}
		q.remove(a)
		if h.size > 0 && len(q.turns) > 1 {
			q.takeTurn(h)
			q.giveLastTurn(h)
		}
		return a
	}
}

// takeIf removes and returns the attempts for which want returns true.
func (q *dueQueue) takeIf(want func(*Attempt) bool) (out []*Attempt) {
	for _, h := range slices.Clone(q.turns) {
		for _, b := range h.batches {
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
