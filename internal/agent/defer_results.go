package agent

import (
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// confirmAfter is how long the leader has to commit a deferred result, before this node proposes it.
	confirmAfter = 300 * time.Millisecond
	// deferBatchMax and unconfirmedMax limit deferring to moderate rates. At higher rates, the results that arrive
	// during a commit share the next log entry anyway.
	deferBatchMax  = 16
	unconfirmedMax = 600
	// deferBytesMax limits the data in a deferred batch, which stays in memory for confirmAfter.
	deferBytesMax = 16 << 10
)

// deferredResult is a result that the leader has accepted for its next log entry, but may lose before the
// commit.
type deferredResult struct {
	command *raftfsm.Command
	at      time.Time
}

// tryDefer asks the leader to commit a batch with its next log entry, and reports whether the leader has
// accepted the batch. See raftfsm.Node.Defer.
func (r *results) tryDefer(batch []*raftfsm.Command) bool {
	r.mu.Lock()
	declines := len(batch) > deferBatchMax || len(r.deferred) >= unconfirmedMax || len(r.flushWaiters) > 0
	r.mu.Unlock()
	if declines || dataBytes(batch...) > deferBytesMax || !r.a.node.Defer(r.a.ctx, batch) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range batch {
		r.deferred = append(r.deferred, deferredResult{c, time.Now()})
	}
	return true
}

// takeUnconfirmed removes the deferred results that are older than confirmAfter, or all of them if a flush
// waits. It returns new commands for the removed results that are not committed.
func (r *results) takeUnconfirmed() (again []*raftfsm.Command) {
	r.mu.Lock()
	n := 0
	for n < len(r.deferred) && (len(r.flushWaiters) > 0 || time.Since(r.deferred[n].at) >= confirmAfter) {
		n++
	}
	old := r.deferred[:n]
	r.deferred = r.deferred[n:]
	r.pending += n
	r.mu.Unlock()
	for _, d := range old {
		if r.mayBeAssigned(d.command.GetFinish()) {
			// Copy the command, because the node may still read the original.
			again = append(again, &raftfsm.Command{Now: d.command.Now, Body: d.command.Body})
		}
	}
	clear(old)
	return again
}

// mayBeAssigned reports whether the state lacks the result of an attempt, or cannot be read.
func (r *results) mayBeAssigned(f *raftfsm.Finish) (assigned bool) {
	err := r.a.node.Store().View(func(view *store.Reader) error {
		x, err := view.Execution(f.Job, f.Execution)
		assigned = x.GetWait() == store.Wait_WAIT_ASSIGNED && x.Token == f.Token
		return err
	})
	return assigned || err != nil
}

// nextConfirmation returns a channel that delivers after confirmAfter, or nil if no result is deferred.
func (r *results) nextConfirmation() <-chan time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.deferred) == 0 {
		return nil
	}
	return time.After(confirmAfter)
}
