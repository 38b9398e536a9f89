package machine

import (
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// lengthsOf returns the map that has the length of a queue, and the queue's key in it. The prefix of a queue's
// name says what its executions wait for.
func (d *derived) lengthsOf(queue string) (lengths map[string]int, key string) {
	if strings.HasPrefix(queue, jobQueuePrefix) {
		return d.waitingInJobQueue, queue
	}
	if job, ok := strings.CutPrefix(queue, heldQueuePrefix); ok {
		return d.held, job
	}
	if strings.HasPrefix(queue, callQueuePrefix) {
		return d.waitingForCall, queue
	}
	if key, ok := strings.CutPrefix(queue, keyQueuePrefix); ok {
		return d.waitingForSlot, key
	}
	if key, ok := strings.CutPrefix(queue, rateQueuePrefix); ok {
		return d.waitingForRate, key
	}
	return d.waitingForNode, queue
}

// queueFront is the beginning of a queue, as far as a log entry has read it. A search costs as much as the start
// of an execution, so an entry that takes executions from a queue one by one reads ahead, further each time.
type queueFront struct {
	entries   []store.WaitingEntry
	isWhole   bool // the queue has no others
	readAhead int64
}

const minReadAhead, maxReadAhead = 2, 256

// insertIntoQueue writes a new entry of a queue.
func (e *entry) insertIntoQueue(w store.WaitingEntry) error {
	lengths, key := e.m.lengthsOf(queueOf(w))
	if addToCount(e, lengths, key, +1) == 1 {
		e.noteQueueAtKey(queueOf(w), true)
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
	lengths, key := e.m.lengthsOf(queueOf(w))
	left := addToCount(e, lengths, key, -1)
	if left == 0 {
		deleteKey(e, e.m.hashedQueues, queueOf(w))
		e.noteQueueAtKey(queueOf(w), false)
	}
	if front := e.fronts[queueOf(w)]; front != nil && len(front.entries) > 0 && front.entries[0] == w {
		front.entries = front.entries[1:]
	} else {
		delete(e.fronts, queueOf(w))
	}
	return e.tx.DeleteWaiting(w)
}

// noteQueueAtKey updates queuesAtKey after a queue has got its first entry or lost its last. It ignores queues that
// belong to no concurrency key.
func (e *entry) noteQueueAtKey(queue string, hasEntries bool) {
	key := keyOfQueue(queue)
	switch old := e.m.queuesAtKey[key]; {
	case key == "":
	case hasEntries:
		setKey(e, e.m.queuesAtKey, key, withQueue(old, queue))
	case len(old) == 1:
		deleteKey(e, e.m.queuesAtKey, key)
	default:
		setKey(e, e.m.queuesAtKey, key, slices.DeleteFunc(slices.Clone(old), func(q string) bool { return q == queue }))
	}
}

// withQueue returns a copy of a sorted list with one more queue. The old list must not change, because an undo may
// bring it back.
func withQueue(sorted []string, queue string) []string {
	i, _ := slices.BinarySearch(sorted, queue)
	return slices.Insert(slices.Clone(sorted), i, queue)
}

// queueHead lists up to limit executions from the beginning of a queue, in order.
func (e *entry) queueHead(queue string, limit int64) ([]store.WaitingEntry, error) {
	switch lengths, key := e.m.lengthsOf(queue); {
	case lengths[key] == 0:
		return nil, nil
	case limit == 1:
		return e.firstOfFront(queue)
	}
	return e.readQueue(queue, limit)
}

// firstQueued returns the first entry of a queue with its execution, which is nil if the queue is empty.
func (e *entry) firstQueued(queue string) (store.WaitingEntry, *store.Execution, error) {
	head, err := e.queueHead(queue, 1)
	if err != nil || len(head) == 0 {
		return store.WaitingEntry{}, nil, err
	}
	x, err := e.tx.Execution(head[0].Job, head[0].Exec)
	return head[0], x, err
}

// firstOfFront returns the first entry of a queue as a list, which is empty if the queue is. It reads ahead, so that
// the next calls in this log entry need no scan.
func (e *entry) firstOfFront(queue string) (_ []store.WaitingEntry, err error) {
	front := e.fronts[queue]
	if front == nil {
		if e.fronts == nil {
			e.fronts = map[string]*queueFront{}
		}
		front = &queueFront{}
		e.fronts[queue] = front
	}
	if len(front.entries) == 0 && !front.isWhole {
		front.readAhead = min(max(4*front.readAhead, minReadAhead), maxReadAhead)
		front.entries, err = e.readQueue(queue, front.readAhead)
		front.isWhole = int64(len(front.entries)) < front.readAhead
	}
	n := min(len(front.entries), 1)
	return front.entries[:n:n], err
}

// readQueue reads up to limit entries of a queue from the store.
func (e *entry) readQueue(queue string, limit int64) (out []store.WaitingEntry, err error) {
	err = e.tx.Waiting(queue, func(w store.WaitingEntry) (bool, error) {
		out = append(out, w)
		return int64(len(out)) < limit, nil
	})
	return out, err
}
