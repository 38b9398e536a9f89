package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

const batchCallTakes = 10 * time.Millisecond

// batchesCase is the benchmark of BatchQueue. Its handler's time must vanish behind the cost of the items, so the peer is a plain
// queue whose handler does nothing. A job whose items wait for their calls must not slow that queue down.
func batchesCase() bench {
	return bench{
		name: "batches", about: "a backlog in calls of 100 items that take 10 ms, beside a plain queue with empty handlers", mainFigure: "rate", ratioTo: "queue",
		engines: []engine{
			{name: "chronos", run: backlog{define: defineBatches}.run},
			{name: "chronos-groups", run: backlog{define: defineBatches, groups: 1_000}.run},
			{name: "queue", run: backlog{define: definePlain}.run},
			{name: "queue-beside-digests", run: backlog{define: definePlain, digests: 10_000}.run},
		},
		goals: []goal{{figure: "rate", engine: "chronos", higherIsBetter: true, timesPeer: 1, peerPattern: "^queue$"}},
	}
}

// A backlog is stored before the scheduler runs.
type backlog struct {
	define  func(s *chronos.Scheduler, handled func(int)) *chronos.TypedJob[string]
	groups  int
	digests int // groups of another job that wait for their calls meanwhile
}

func defineBatches(s *chronos.Scheduler, handled func(int)) *chronos.TypedJob[string] {
	return chronos.BatchQueue(s, chronos.Job{ID: "work", Retention: keepAllRecords}, func(_ context.Context, items []*chronos.Item[string]) error {
		time.Sleep(batchCallTakes)
		handled(len(items))
		return nil
	})
}

// definePlain has as many items under way as defineBatches.
func definePlain(s *chronos.Scheduler, handled func(int)) *chronos.TypedJob[string] {
	job := chronos.Job{ID: "work", Parallel: 1_000, Retry: chronos.Retry{MaxAttempts: 20}, Timeout: 30 * time.Minute, Retention: keepAllRecords}
	return chronos.Define(s, job, func(context.Context, chronos.Execution, string) error {
		handled(1)
		return nil
	})
}

// enqueueInGroups enqueues items of 200 bytes, in turn into so many groups.
func (c *child) enqueueInGroups(job *chronos.TypedJob[string], items, groups int) error {
	payloads := make([]string, items)
	for i := range payloads {
		payloads[i] = newItem(i, 200).Text
	}
	var n int
	_, err := job.TriggerAll(c.ctx, payloads, func(string) (req chronos.TriggerRequest) {
		if n++; groups > 0 {
			req.Group = fmt.Sprint("customer/", n%groups)
		}
		return req
	})
	return err
}

func (b backlog) run(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	items := c.Settings.Sizes.Batched
	var handled atomic.Int64
	done := make(chan struct{})
	job := b.define(s.Scheduler, func(n int) {
		if handled.Add(int64(n)) == int64(items) {
			close(done)
		}
	})
	digest := chronos.BatchQueue(s.Scheduler, chronos.Job{ID: "digest", Batch: chronos.Batch{Wait: time.Hour, ByGroup: true}},
		func(context.Context, []*chronos.Item[string]) error { return nil })
	if err := errors.Join(c.enqueueInGroups(digest, min(b.digests, items), b.digests), c.enqueueInGroups(job, items, b.groups)); err != nil {
		return err
	}
	began, before := time.Now(), spentSoFar()
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	select {
	case <-done:
	case <-c.ctx.Done():
	}
	err = stop() // it commits the last results
	c.addFigure("rate", float64(items)/time.Since(began).Seconds(), "/s")
	c.addCost(before.since(), items)
	recorded, countErr := s.countSucceeded(c.ctx)
	c.checkCount("items that ran", c.minusSimulatedLoss(handled.Load()), int64(items))
	c.checkCount("successes that are recorded", recorded, int64(items))
	return errors.Join(err, countErr)
}
