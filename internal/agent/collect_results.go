package agent

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// collectStep is how often collect looks whether results may wait longer, and collectMax how
	// long they wait at most.
	collectStep = time.Millisecond
	collectMax  = 4 * time.Millisecond
	// largeBatch is the size from which a larger batch saves little.
	largeBatch = 256
	// worthWaitingFor is how many further attempts the node must have, so that waiting pays. With
	// fewer, callers that trigger a job and wait for it would lose more than the node saves.
	worthWaitingFor = 128
)

// collect waits a few milliseconds between two commits, so that more results share the cost of one log
// entry. It stops waiting when flush is called, the queue stops growing, or few more results are
// expected. It also stops if other executions may be waiting for a queued command.
func (r *results) collect() {
	if !r.collects { // time stands still, as under testing/synctest
		return
	}
	for lastLen, began := 0, time.Now(); time.Since(began) < collectMax; time.Sleep(collectStep) {
		r.mu.Lock()
		queue, flushing := r.queue, len(r.flushWaiters) > 0
		r.mu.Unlock()
		if flushing || len(queue) == lastLen || !r.expectsMore(len(queue)) || r.awaited(queue) {
			return
		}
		lastLen = len(queue)
	}
}

// expectsMore reports whether a batch is small and many results are still to come. It returns false
// if the node has no free capacity, because executions may wait for these results to free some.
func (r *results) expectsMore(queued int) bool {
	if queued >= largeBatch {
		return false
	}
	assigned := r.a.node.Load(r.a.cfg.Name, r.a.Incarnation())
	stillToCome := assigned - queued // an attempt stays assigned until its result is committed
	return stillToCome >= worthWaitingFor && assigned < r.a.cfg.Concurrency
}

// awaited reports whether something may wait for one of the commands. That is always so for other
// commands than results: they release a lock or requeue an attempt.
func (r *results) awaited(cmds []*raftfsm.Command) (yes bool) {
	jobs := map[string]bool{}
	for _, c := range cmds {
		if c.GetFinish() == nil {
			return true
		}
		jobs[c.GetFinish().Job] = true
	}
	err := r.a.node.Store().View(func(view *store.Reader) (err error) {
		for job := range jobs {
			if yes, err = holdsUpOthers(view, job); yes || err != nil {
				break
			}
		}
		return err
	})
	return yes || err != nil
}

// holdsUpOthers reports whether executions may wait for the end of a job's attempt: for the job's
// lock, or for a slot of its concurrency key.
func holdsUpOthers(view *store.Reader, job string) (bool, error) {
	rec, jobErr := view.Job(job)
	st, err := view.Schedule(job)
	return rec.GetDefinition().GetConcurrencyKey() != "" || len(st.GetBuffer()) > 0 || st.GetQueued() > 0, errors.Join(jobErr, err)
}

// clockRuns reports whether time passes while the program computes. Under testing/synctest it does
// not. Results must not wait there, because tests expect them when all goroutines are blocked. A
// very coarse clock may seem to stand still, too; its timers would be too coarse for collect.
func clockRuns() bool {
	began := time.Now()
	for range 1_000 {
		if time.Since(began) > 0 {
			return true
		}
	}
	return false
}
