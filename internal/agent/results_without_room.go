package agent

import (
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// setAsideFor is how long a result for which the disk has no room waits for its next try.
const setAsideFor = time.Second

// setAside keeps back the results for which the disk has no room, and returns the rest of the batch, which may free
// some. A node that stops keeps nothing back, or these attempts would run again.
func (r *results) setAside(batch []*raftfsm.Command) []*raftfsm.Command {
	now, later := r.a.node.FitResults(batch)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(later) == 0 || len(r.flushWaiters) > 0 {
		return append(now, later...)
	}
	if len(r.withoutRoom) == 0 {
		time.AfterFunc(setAsideFor, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.queueAgainLocked()
		})
	}
	r.bytes.Add(dataBytes(later...))
	r.withoutRoom = append(r.withoutRoom, later...)
	return now
}

// queueAgainLocked moves the results that were set aside to the queue.
func (r *results) queueAgainLocked() {
	r.queue = append(r.queue, r.withoutRoom...)
	r.withoutRoom = nil
	signal(r.wake)
}
