package machine

import "github.com/chronos-go/chronos/store"

// fronts has, for each queue, a position before which there is no execution. Searches start there.
// Each execution that leaves a queue leaves a tombstone in the tables, and a search from the
// beginning would pass all of them.
//
// A front moves only to the first execution that a search has found. It cannot move when an
// execution leaves, because that may let in another one with any rank.
type fronts map[string]store.WaitingEntry

// join keeps a front before an execution that enters its queue.
func (f fronts) join(w store.WaitingEntry) {
	if front, ok := f[w.Class]; !ok || w.Before(front) {
		f[w.Class] = w
	}
}

// queueHead lists the first executions of a queue, at most that many, in the order of their ranks.
func (e *entry) queueHead(queue string, most int64) (out []store.WaitingEntry, err error) {
	front, ok := e.m.fronts[queue]
	if !ok {
		return nil, nil // the queue is empty
	}
	err = e.tx.WaitingFrom(front, func(w store.WaitingEntry) (bool, error) {
		out = append(out, w)
		return int64(len(out)) < most, nil
	})
	if len(out) > 0 {
		e.m.fronts[queue] = out[0]
	}
	return out, err
}
