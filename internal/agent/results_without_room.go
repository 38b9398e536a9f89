package agent

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// setAsideFor is how long a result for which the disk has no room waits for its next try.
const setAsideFor = time.Second

// withoutRoom is what waits until the state has shrunk.
type withoutRoom struct {
	commands []*raftfsm.Command
	bytes    int64 // of the handlers' data in them
	// stopped has the jobs whose outputs would fill the memory. Their further attempts are given back, and the
	// commands for that wait, too, so that the attempts are not assigned again at once.
	stopped   map[string]bool
	overruled bool // by flushAll
}

// setAside keeps back the results for which the disk has no room, and returns the rest of the batch, which may free
// some.
func (r *results) setAside(batch []*raftfsm.Command) []*raftfsm.Command {
	now, later := r.a.node.FitResults(batch)
	now = slices.DeleteFunc(now, func(c *raftfsm.Command) bool {
		waits := r.mustWait(c.GetHandBack())
		if waits {
			later = append(later, c)
		}
		return waits
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &r.withoutRoom
	if !r.a.node.HoldsResults() || w.overruled {
		w.stopped = nil
		return append(now, later...)
	}
	wasEmpty := len(w.commands) == 0
	for _, c := range later {
		w.add(c)
	}
	if wasEmpty && len(w.commands) > 0 {
		time.AfterFunc(setAsideFor, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.queueAgainLocked()
		})
	}
	return now
}

// mustWait reports whether the return of an attempt has to wait, because its job lacks room and the attempt would
// be assigned again at once. A canceled attempt need not wait: its return ends it.
func (r *results) mustWait(back *raftfsm.HandBack) bool {
	if back == nil || !r.lacksRoomFor(back.Job) {
		return false
	}
	var x *store.Execution
	err := r.a.node.Store().View(func(state *store.Reader) (err error) {
		x, err = state.Execution(back.Job, back.Execution)
		return err
	})
	return err != nil || !x.GetCancel()
}

func (w *withoutRoom) add(c *raftfsm.Command) {
	w.commands = append(w.commands, c)
	w.bytes += dataBytes(c)
	if w.bytes <= resultBytesMax || len(c.GetFinish().GetOutput()) == 0 {
		return
	}
	if w.stopped == nil {
		w.stopped = map[string]bool{}
	}
	w.stopped[c.GetFinish().Job] = true
}

// flushAll is flush for a node that stops. It keeps nothing back, or these attempts would run again.
func (r *results) flushAll(ctx context.Context) error {
	r.mu.Lock()
	r.withoutRoom.overruled = true
	r.queueAgainLocked()
	r.mu.Unlock()
	err := r.flush(ctx)
	r.mu.Lock()
	r.withoutRoom.overruled = false
	r.mu.Unlock()
	return err
}

// queueAgainLocked moves the commands that were set aside to the queue.
func (r *results) queueAgainLocked() {
	w := &r.withoutRoom
	r.bytes.Add(w.bytes)
	r.queue = append(r.queue, w.commands...)
	w.commands = nil
	w.bytes = 0
	signal(r.wake)
}

// lacksRoomFor reports whether so many outputs wait for disk space that a job must start no more attempts.
func (r *results) lacksRoomFor(job string) bool {
	if !r.a.node.HoldsResults() { // saves the lock
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.withoutRoom.stopped[job]
}
