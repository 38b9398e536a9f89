package machine

import "github.com/chronos-go/chronos/store"

// searchStarts has, for each queue, a position before which there is no execution. Searches start there.
// Each execution that leaves a queue leaves a tombstone in the tables, and a search from the
// beginning would pass all of them.
//
// A position advances only to the first execution that a search has found. It cannot move when an
// execution leaves, because that may let in another one with any rank.
type searchStarts map[string]store.WaitingEntry

// wouldMiss reports whether searches of w's queue begin after w, or nowhere.
func (s searchStarts) wouldMiss(w store.WaitingEntry) bool {
	start, ok := s[queueOf(w)]
	return !ok || w.Before(start)
}

// queueFront is the beginning of a queue, as far as a log entry has read it. A search costs as much as the start
// of an execution, so an entry that takes executions from a queue one by one reads ahead, further each time.
type queueFront struct {
	entries   []store.WaitingEntry
	isWhole   bool // the queue has no others
	readAhead int64
}

const minReadAhead, maxReadAhead = 2, 256

// insertIntoQueue writes a new entry of a queue, and makes sure that the next search finds it.
func (e *entry) insertIntoQueue(w store.WaitingEntry) error {
	if e.m.searchStarts.wouldMiss(w) {
		setKey(e, e.m.searchStarts, queueOf(w), w)
	}
	if front := e.fronts[queueOf(w)]; front != nil {
		if n := len(front.entries); n > 0 && w.Before(front.entries[n-1]) {
			delete(e.fronts, queueOf(w))
		} else if front.isWhole {
			front.entries = append(front.entries, w)
		}
	}
	return e.tx.insertWaiting(w)
}

// deleteFromQueue removes an entry of a queue.
func (e *entry) deleteFromQueue(w store.WaitingEntry) error {
	if front := e.fronts[queueOf(w)]; front != nil && len(front.entries) > 0 && front.entries[0] == w {
		front.entries = front.entries[1:]
	} else {
		delete(e.fronts, queueOf(w))
	}
	return e.tx.DeleteWaiting(w)
}

// queueHead lists up to limit executions from the beginning of a queue, in order. It remembers where
// the first one is (searchStarts), so that the next search need not pass deleted entries.
func (e *entry) queueHead(queue string, limit int64) (out []store.WaitingEntry, err error) {
	start, ok := e.m.searchStarts[queue]
	switch {
	case !ok:
		return nil, nil // the queue is empty
	case limit == 1:
		out, err = e.firstOfFront(start)
	default:
		out, err = e.readQueue(start, limit)
	}
	if len(out) > 0 && out[0] != start {
		setKey(e, e.m.searchStarts, queue, out[0])
	}
	return out, err
}

// firstOfFront is readQueue with a limit of 1, from what this log entry has read ahead.
func (e *entry) firstOfFront(start store.WaitingEntry) (_ []store.WaitingEntry, err error) {
	front := e.fronts[queueOf(start)]
	if front == nil {
		if e.fronts == nil {
			e.fronts = map[string]*queueFront{}
		}
		front = &queueFront{}
		e.fronts[queueOf(start)] = front
	}
	if len(front.entries) == 0 && !front.isWhole {
		front.readAhead = min(max(4*front.readAhead, minReadAhead), maxReadAhead)
		front.entries, err = e.readQueue(start, front.readAhead)
		front.isWhole = int64(len(front.entries)) < front.readAhead
	}
	n := min(len(front.entries), 1)
	return front.entries[:n:n], err
}

// readQueue reads up to limit entries of a queue from the store, from start on.
func (e *entry) readQueue(start store.WaitingEntry, limit int64) (out []store.WaitingEntry, err error) {
	err = e.tx.WaitingFrom(start, func(w store.WaitingEntry) (bool, error) {
		out = append(out, w)
		return int64(len(out)) < limit, nil
	})
	return out, err
}
