package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// feed makes executions of one job for as long as it lasts.
type feed struct {
	made, ran atomic.Int64
	lose      int64
}

func (f *feed) handle(context.Context, chronos.Execution) error {
	f.count()
	return nil
}

func (f *feed) count() {
	f.ran.Add(1)
}

// counted returns how many executions ran. The self-test flag -lose n drops every n-th, to prove that
// a measurement with a wrong count is refused.
func (f *feed) counted() int64 {
	n := f.ran.Load()
	if f.lose > 0 {
		n -= n / f.lose
	}
	return n
}

// jobsToBackfill returns jobs that are not due during the measurement. They were due every second
// of the past, so that they can be backfilled.
func jobsToBackfill(n int) []chronos.Job {
	jobs := make([]chronos.Job, n)
	schedule := chronos.Union(chronos.Every(time.Second).Until(time.Now().AddDate(0, -1, 0)), chronos.At(far()))
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Handler: "noop", Overlap: chronos.OverlapAllowAll, Schedule: schedule}
	}
	return jobs
}

// unbounded keeps all rows: nothing else would be old enough to go within a
// measurement either, but the jobs that are fed are few.
var unbounded = chronos.Retention{Age: -1, Count: -1}

// measureRate measures how many executions run in a second. work creates them until its context
// ends, and finish returns when every end is committed.
func (c *child) measureRate(f *feed, work func(context.Context) error, finish func() error) error {
	began, used := time.Now(), processorTime()
	ctx, cancel := context.WithTimeout(c.ctx, c.Settings.Sizes.Rate)
	defer cancel()
	if err := work(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	fed := time.Since(began)
	if err := finish(); err != nil {
		return err
	}
	took := time.Since(began)
	used = processorTime() - used
	c.figure("rate", float64(f.ran.Load())/took.Seconds(), "/s")
	c.figure("cpu", float64(used.Microseconds())/float64(max(f.ran.Load(), 1)), "µs/exec")
	c.note("fed for %.1f s, the last end was committed %d ms later; %.2f cores", fed.Seconds(), (took - fed).Milliseconds(), used.Seconds()/took.Seconds())
	return nil
}

// keepQueueFilled enqueues batches of tasks until ctx ends. It pauses while more than four batches
// have yet to run.
func keepQueueFilled(ctx context.Context, ran *atomic.Int64, batch int, enqueue func(n int) error) error {
	for enqueued := 0; ctx.Err() == nil; {
		if enqueued-int(ran.Load()) > 4*batch {
			pause(ctx, time.Millisecond)
			continue
		}
		if err := enqueue(batch); err != nil {
			return err
		}
		enqueued += batch
	}
	return nil
}

// awaitCount waits until count reaches want, or ctx ends.
func awaitCount(ctx context.Context, count *atomic.Int64, want int) {
	for count.Load() < int64(want) && pause(ctx, 10*time.Millisecond) {
	}
}

// worker feeds until its context ends.
type worker func(context.Context, *scheduler, *feed) error

// rate opens a scheduler and measures how many executions it runs in a second. work creates them.
// With settle, it waits until all have ended; otherwise what has not started is given back.
func (c *child) rate(jobs []chronos.Job, work worker, settle bool) error {
	s, err := c.open(chronos.Options{Dir: c.path("data"), Retention: unbounded})
	if err != nil {
		return err
	}
	defer s.Close()
	f := &feed{lose: int64(c.Settings.Lose)}
	stop, err := s.run(f.handle, jobs)
	if err != nil {
		return err
	}
	finish := stop // what has not begun is given back
	if settle {
		finish = func() error { return s.awaitEnds(c.ctx, jobs) }
	}
	err = c.measureRate(f, func(ctx context.Context) error { return work(ctx, s, f) }, finish)
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	ended, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for as many starts", f.counted(), ended)
	return err
}

// rateBackfill measures executions that are created a thousand in one call. Each of them is still
// assigned and ended by itself.
func rateBackfill(c *child) error {
	jobs := jobsToBackfill(c.Settings.Sizes.Feeds)
	return c.rate(jobs, func(ctx context.Context, s *scheduler, f *feed) error {
		return s.backfill(ctx, f, jobs, c.Settings.Sizes.Ahead)
	}, true)
}

// backfill keeps as many executions under way as is said.
func (s *scheduler) backfill(ctx context.Context, f *feed, jobs []chronos.Job, ahead int) error {
	return s.backfillWhile(ctx, f, jobs, ahead, unlimited, func() int64 { return f.made.Load() - f.ran.Load() })
}

// perCall is what one call may backfill.
const perCall = 1000

// unlimited makes backfillWhile go on until its context ends.
const unlimited = -1

// backfillWhile creates perJob executions of each job, which may be unlimited, and stops when ctx
// ends. It pauses while the unfinished executions, with those of calls in flight, number ahead or
// more.
func (s *scheduler) backfillWhile(ctx context.Context, f *feed, jobs []chronos.Job, ahead, perJob int, unfinished func() int64) error {
	errs := make([]error, len(jobs))
	var working sync.WaitGroup
	var calling atomic.Int64
	var polling sync.Mutex // one caller polls at a time, because its processor time counts for the engine
	beginCall := func() bool {
		polling.Lock()
		defer polling.Unlock()
		for ctx.Err() == nil && unfinished()+perCall*calling.Load() >= int64(ahead) {
			pause(ctx, time.Millisecond)
		}
		calling.Add(1)
		return ctx.Err() == nil
	}
	base := time.Now().AddDate(-2, 0, 0).Truncate(time.Second)
	for i, j := range jobs {
		working.Go(func() {
			for from, left := base, perJob; ctx.Err() == nil && left != 0 && errs[i] == nil; {
				if !beginCall() {
					return
				}
				n := perCall
				if left > 0 {
					n = min(n, left)
					left -= n
				}
				errs[i] = s.backfillOnce(f, j.ID, from, n)
				calling.Add(-1)
				from = from.Add(time.Duration(n) * time.Second)
			}
		})
	}
	working.Wait()
	return errors.Join(errs...)
}

// backfillOnce creates executions in one call. It takes no context, because a call that has begun
// must be counted.
func (s *scheduler) backfillOnce(f *feed, job string, from time.Time, n int) error {
	made, err := s.Backfill(context.Background(), job, chronos.BackfillRequest{
		From: from, To: from.Add(time.Duration(n-1) * time.Second), Overlap: chronos.OverlapAllowAll,
	})
	f.made.Add(int64(made))
	if err == nil && made != n {
		err = fmt.Errorf("%s: %d executions instead of %d", job, made, n)
	}
	return err
}

// rateTrigger measures executions that are triggered one by one, from many callers.
func rateTrigger(c *child) error {
	jobs := jobsToBackfill(c.Settings.Sizes.Feeds)
	return c.rate(jobs, func(ctx context.Context, s *scheduler, f *feed) error {
		callers := 32 * c.Settings.Sizes.Callers
		errs := make([]error, callers)
		var working sync.WaitGroup
		for i := range callers {
			working.Go(func() {
				for ctx.Err() == nil && errs[i] == nil {
					_, errs[i] = s.Trigger(context.Background(), jobs[i%len(jobs)].ID, chronos.TriggerRequest{})
				}
			})
		}
		working.Wait()
		return errors.Join(errs...)
	}, true)
}

// rateDue has more jobs due each second than can be fired. The due times that are too many are
// recorded as missed.
func rateDue(c *child) error {
	jobs := make([]chronos.Job, 2500*c.Settings.Sizes.Feeds)
	if c.Settings.Short {
		jobs = jobs[:500]
	}
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Handler: "noop", Schedule: chronos.Every(time.Second)}
	}
	return c.rate(jobs, func(ctx context.Context, _ *scheduler, _ *feed) error {
		<-ctx.Done()
		return nil
	}, false)
}
