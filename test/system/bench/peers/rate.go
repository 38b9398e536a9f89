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

// execCounter counts the executions that a measurement has created, and those that have run.
type execCounter struct {
	created, ran atomic.Int64
	loseEvery    int64
}

func (counter *execCounter) handle(context.Context, chronos.Execution) error {
	counter.count()
	return nil
}

func (counter *execCounter) count() {
	counter.ran.Add(1)
}

// reportedRuns returns how many executions ran. The self-test flag -lose n drops every n-th, to prove that
// a measurement with a wrong count is refused.
func (counter *execCounter) reportedRuns() int64 {
	n := counter.ran.Load()
	if counter.loseEvery > 0 {
		n -= n / counter.loseEvery
	}
	return n
}

// jobsToBackfill returns jobs that are not due during the measurement. They were due every second
// of the past, so that they can be backfilled.
func jobsToBackfill(n int) []chronos.Job {
	jobs := make([]chronos.Job, n)
	schedule := chronos.Union(chronos.Every(time.Second).Until(time.Now().AddDate(0, -1, 0)), chronos.At(inAYear()))
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Handler: "noop", Overlap: chronos.OverlapAllowAll, Schedule: schedule}
	}
	return jobs
}

// keepAllRecords keeps all rows: nothing else would be old enough to go within a
// measurement either, but the jobs that are fed are few.
var keepAllRecords = chronos.Retention{Age: -1, Count: -1}

// measureRate measures how many executions run in a second. work creates them until its context
// ends, and finish returns when every end is committed.
func (c *child) measureRate(counter *execCounter, work func(context.Context) error, finish func() error) error {
	began, cpuTime := time.Now(), processorTime()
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
	cpuTime = processorTime() - cpuTime
	c.addFigure("rate", float64(counter.ran.Load())/took.Seconds(), "/s")
	c.addFigure("cpu", float64(cpuTime.Microseconds())/float64(max(counter.ran.Load(), 1)), "µs/exec")
	c.note("fed for %.1f s, the last end was committed %d ms later; %.2f cores", fed.Seconds(), (took - fed).Milliseconds(), cpuTime.Seconds()/took.Seconds())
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

// producer feeds until its context ends.
type producer func(context.Context, *scheduler, *execCounter) error

// measureChronosRate opens a scheduler and measures how many executions it runs per second, while
// produce creates them. With awaitAll, the measurement lasts until all have ended. Otherwise it stops
// the scheduler, and leaves the backlog.
func (c *child) measureChronosRate(jobs []chronos.Job, produce producer, awaitAll bool) error {
	s, err := c.open(chronos.Options{Dir: c.path("data"), Retention: keepAllRecords})
	if err != nil {
		return err
	}
	defer s.Close()
	counter := &execCounter{loseEvery: int64(c.Settings.Lose)}
	stop, err := s.putAndRun(counter.handle, jobs)
	if err != nil {
		return err
	}
	finish := stop
	if awaitAll {
		finish = func() error { return s.awaitEnds(c.ctx, jobs) }
	}
	err = c.measureRate(counter, func(ctx context.Context) error { return produce(ctx, s, counter) }, finish)
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	ended, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for as many starts", counter.reportedRuns(), ended)
	return err
}

// rateBackfill measures executions that are created a thousand in one call. Each of them is still
// assigned and ended by itself.
func rateBackfill(c *child) error {
	jobs := jobsToBackfill(c.Settings.Sizes.Feeds)
	return c.measureChronosRate(jobs, func(ctx context.Context, s *scheduler, counter *execCounter) error {
		return s.backfill(ctx, counter, jobs, c.Settings.Sizes.Ahead)
	}, true)
}

// backfill keeps as many executions under way as is said.
func (s *scheduler) backfill(ctx context.Context, counter *execCounter, jobs []chronos.Job, ahead int) error {
	return s.backfillWhile(ctx, counter, jobs, ahead, unlimited, func() int64 { return counter.created.Load() - counter.ran.Load() })
}

// backfillBatch is what one call may backfill.
const backfillBatch = 1000

// unlimited makes backfillWhile go on until its context ends.
const unlimited = -1

// backfillWhile keeps the scheduler busy by backfilling past seconds in batches, with one goroutine
// for each job. It stops after perJob executions of each job (negative: no limit), or when ctx ends.
// It pauses while the backlog, including batches being created, is maxBacklog or more.
func (s *scheduler) backfillWhile(ctx context.Context, counter *execCounter, jobs []chronos.Job, maxBacklog, perJob int, unfinished func() int64) error {
	errs := make([]error, len(jobs))
	var working sync.WaitGroup
	var callsInFlight atomic.Int64
	var polling sync.Mutex // one caller polls at a time, because polling adds to the measured processor time
	beginCall := func() bool {
		polling.Lock()
		defer polling.Unlock()
		for ctx.Err() == nil && unfinished()+backfillBatch*callsInFlight.Load() >= int64(maxBacklog) {
			pause(ctx, time.Millisecond)
		}
		callsInFlight.Add(1)
		return ctx.Err() == nil
	}
	firstDue := time.Now().AddDate(-2, 0, 0).Truncate(time.Second)
	for i, j := range jobs {
		working.Go(func() {
			for from, left := firstDue, perJob; ctx.Err() == nil && left != 0 && errs[i] == nil; {
				if !beginCall() {
					return
				}
				n := backfillBatch
				if left > 0 {
					n = min(n, left)
					left -= n
				}
				errs[i] = s.backfillOnce(counter, j.ID, from, n)
				callsInFlight.Add(-1)
				from = from.Add(time.Duration(n) * time.Second)
			}
		})
	}
	working.Wait()
	return errors.Join(errs...)
}

// backfillOnce creates n executions of a job, one for each second starting at from, and counts them.
// It takes no context, because a canceled call could create executions that are not counted.
func (s *scheduler) backfillOnce(counter *execCounter, job string, from time.Time, n int) error {
	made, err := s.Backfill(context.Background(), job, chronos.BackfillRequest{
		From: from, To: from.Add(time.Duration(n-1) * time.Second), Overlap: chronos.OverlapAllowAll,
	})
	counter.created.Add(int64(made))
	if err == nil && made != n {
		err = fmt.Errorf("%s: %d executions instead of %d", job, made, n)
	}
	return err
}

// rateTrigger measures executions that are triggered one by one, from many callers.
func rateTrigger(c *child) error {
	jobs := jobsToBackfill(c.Settings.Sizes.Feeds)
	const awaitAll = true
	return c.measureChronosRate(jobs, func(ctx context.Context, s *scheduler, counter *execCounter) error {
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
	}, awaitAll)
}

// rateDue measures executions per second under overload: more jobs are due each second than Chronos
// can fire. The schedules create all executions, so the producer only waits.
func rateDue(c *child) error {
	jobs := make([]chronos.Job, 2500*c.Settings.Sizes.Feeds)
	if c.Settings.Short {
		jobs = jobs[:500]
	}
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Handler: "noop", Schedule: chronos.Every(time.Second)}
	}
	const awaitAll = false // the jobs never stop coming due
	return c.measureChronosRate(jobs, func(ctx context.Context, _ *scheduler, _ *execCounter) error {
		<-ctx.Done()
		return nil
	}, awaitAll)
}
