package main

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/riverqueue/river"
)

// single is an item that a web service enqueues for one request.
type single struct {
	item
	Sent time.Time
}

func (it single) handle(starts *delays) error {
	starts.add(time.Since(it.Sent))
	time.Sleep(5 * time.Millisecond)
	return nil
}

func singlesChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	var starts delays
	job := chronos.Job{ID: "item", Parallel: everydayLimit, Retry: chronos.Retry{MaxAttempts: 5}}
	queue := chronos.Define(s.Scheduler, job, func(_ context.Context, _ chronos.Execution, it single) error { return it.handle(&starts) })
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	entries := s.Status().AppliedIndex
	items, err := c.measureSingles(&starts, func(it single) error {
		_, err := queue.Trigger(c.ctx, it, chronos.TriggerRequest{})
		return err
	})
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	c.addFigure("entries", float64(s.Status().AppliedIndex-entries)/float64(items), "")
	recorded, err := s.countSucceeded(c.ctx)
	c.checkCount("successes that are recorded", recorded, int64(items))
	return err
}

// singlesRiver keeps River's interval of polling, because a shorter one would add to its cost in a quiet service.
func singlesRiver(c *child, cooldown time.Duration) error {
	var starts delays
	worker := river.WorkFunc(func(_ context.Context, job *river.Job[single]) error { return job.Args.handle(&starts) })
	options := riverDefaults(worker, everydayLimit)
	options.FetchCooldown = cooldown
	r, err := c.openRiverOnSQLite(options)
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	items, err := c.measureSingles(&starts, func(it single) error {
		_, err := r.client.Insert(c.ctx, it, nil)
		return err
	})
	if err := errors.Join(err, r.stop()); err != nil {
		return err
	}
	recorded, err := r.countCompleted(c.ctx)
	c.checkCount("successes that are recorded", recorded, int64(items))
	return err
}

// measureSingles enqueues items one by one at a steady rate, and returns their number.
func (c *child) measureSingles(starts *delays, enqueue func(single) error) (int, error) {
	calls := make([]time.Duration, c.Settings.Sizes.Quiet/quietPause)
	pause(c.ctx, time.Second) // the work of starting up does not count
	before := spentSoFar()
	tick := time.NewTicker(quietPause)
	defer tick.Stop()
	for n := range calls {
		<-tick.C
		it := single{item: newItem(n, everydayPayload), Sent: time.Now()}
		if err := enqueue(it); err != nil {
			return 0, err
		}
		calls[n] = time.Since(it.Sent)
	}
	waits := c.awaitStarts(starts, len(calls))
	pause(c.ctx, 300*time.Millisecond) // both engines delay the last results
	c.addCost(before.since(), len(calls))
	c.addPercentiles("call ", calls, 0.5, 0.99)
	c.addPercentiles("start ", waits, 0.5, 0.99)
	return len(calls), c.ctx.Err()
}
