package agent

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// batchWaitStep is how often waitForLargerBatch looks at the queue, and batchWaitMax how long it
	// waits at most.
	batchWaitStep = time.Millisecond
	batchWaitMax  = 8 * time.Millisecond
	// largeBatch is the size from which a larger batch saves little.
	largeBatch = 256
	// worthWaitingFor is how many further attempts the node must have, so that waiting pays. With
	// fewer, callers that trigger a job and wait for it would lose more than the node saves.
	worthWaitingFor = 128
)

// waitForLargerBatch delays the next commit by a few milliseconds while results keep arriving, so that
// more of them share the cost of one log entry.
func (r *results) waitForLargerBatch() {
	if !r.clockAdvances { // tests with a fake clock expect results without advancing it
		return
	}
	previousLen := 0
	for began := time.Now(); time.Since(began) < batchWaitMax; {
		r.mu.Lock()
		queue := r.queue
		flushing := len(r.flushWaiters) > 0
		r.mu.Unlock()
		stoppedGrowing := len(queue) == previousLen
		if flushing || stoppedGrowing || !r.expectsMore(len(queue)) || r.mayBlockExecutions(queue) {
			return
		}
		previousLen = len(queue)
		time.Sleep(batchWaitStep)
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

// mayBlockExecutions reports whether other executions may be unable to start until these commands are
// committed. If so, the commit must not wait for a larger batch. It is true if the state cannot be read.
func (r *results) mayBlockExecutions(cmds []*raftfsm.Command) (blocks bool) {
	jobs := map[string]bool{}
	for _, c := range cmds {
		if c.GetFinish() == nil {
			return true // not a result: it releases a lock or requeues an attempt
		}
		jobs[c.GetFinish().Job] = true
	}
	err := r.a.node.Store().View(func(view *store.Reader) (err error) {
		for job := range jobs {
			if blocks, err = blocksOthers(view, job); blocks || err != nil {
				break
			}
		}
		return err
	})
	return blocks || err != nil
}

// blocksOthers reports whether executions may wait for the end of a job's attempt: for the job's
// lock, or for a slot of its concurrency key.
func blocksOthers(view *store.Reader, job string) (bool, error) {
	rec, jobErr := view.Job(job)
	st, err := view.Schedule(job)
	return rec.GetDefinition().GetConcurrencyKey() != "" || len(st.GetBuffer()) > 0 || st.GetQueued() > 0, errors.Join(jobErr, err)
}
