package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
)

// minusSimulatedLoss returns n unchanged in a normal run. The self-test flag -lose k subtracts one in
// k, to prove that a measurement with a wrong count is refused.
func (c *child) minusSimulatedLoss(n int64) int64 {
	if c.Settings.Lose > 0 {
		n -= n / int64(c.Settings.Lose)
	}
	return n
}

// onceAYear is the schedule of jobs that only wait.
const onceAYear = "30 2 1 1 *"

// waitingJobs returns jobs that are not due during the measurement.
func waitingJobs(from, n int) []chronos.Job {
	jobs := make([]chronos.Job, n)
	for i := range jobs {
		jobs[i] = waitingJob(from + i)
	}
	return jobs
}

func waitingJob(i int) chronos.Job {
	return chronos.Job{ID: jobName(i), Schedule: chronos.Cron(onceAYear), Handler: "noop"}
}

// countStored opens a directory again, and counts its jobs.
func (c *child) countStored(dir string) (n int64, err error) {
	s, err := c.open(chronos.Options{Dir: dir})
	if err != nil {
		return 0, err
	}
	defer s.Close()
	for _, err := range s.Jobs(c.ctx, nil) {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

func bulkChronos(c *child) error { return c.putAll(waitingJobs(0, c.Settings.Sizes.Bulk)) }

// bulkHashed is bulkChronos with a schedule whose times depend on the job.
func bulkHashed(c *child) error {
	jobs := waitingJobs(0, c.Settings.Sizes.Bulk)
	for i := range jobs {
		jobs[i].Schedule = chronos.Cron("H H 1 1 *")
	}
	return c.putAll(jobs)
}

// putAll measures how fast Chronos takes many jobs in one call, and checks that all are stored.
func (c *child) putAll(jobs []chronos.Job) error {
	dir := c.path("data")
	s, err := c.open(chronos.Options{Dir: dir})
	if err != nil {
		return err
	}
	began, cpuTime := time.Now(), processorTime()
	_, err = s.PutAll(c.ctx, jobs)
	took, cpuTime := time.Since(began), processorTime()-cpuTime
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	c.addFigure("rate", float64(len(jobs))/took.Seconds(), "/s")
	c.addFigure("cpu", float64(cpuTime.Microseconds())/float64(len(jobs)), "µs/job")
	n, err := c.countStored(dir)
	c.checkCount("jobs after the next start", c.minusSimulatedLoss(n), int64(len(jobs)))
	return err
}

// bulkRobfig measures how fast robfig/cron takes many jobs, which it keeps only in memory.
func bulkRobfig(c *child) error {
	r, n := cron.New(), c.Settings.Sizes.Bulk
	began := time.Now()
	for range n {
		if _, err := r.AddFunc(onceAYear, func() {}); err != nil {
			return err
		}
	}
	c.addFigure("rate", float64(n)/time.Since(began).Seconds(), "/s")
	c.checkCount("entries", c.minusSimulatedLoss(int64(len(r.Entries()))), int64(n))
	return nil
}

// bulkGocron measures how fast gocron takes many jobs, which it keeps only in memory.
func bulkGocron(c *child) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	n := c.Settings.Sizes.Bulk
	began := time.Now()
	for range n {
		if _, err := s.NewJob(gocron.CronJob(onceAYear, false), gocron.NewTask(func() {})); err != nil {
			return err
		}
	}
	c.addFigure("rate", float64(n)/time.Since(began).Seconds(), "/s")
	c.checkCount("jobs", c.minusSimulatedLoss(int64(len(s.Jobs()))), int64(n))
	return s.Shutdown()
}

// measureCalls measures single calls: each caller makes one after the other, for the time that is set for
// this case. It returns how many succeeded.
func (c *child) measureCalls(callers int, call func(ctx context.Context, i int) error) (int64, error) {
	var next atomic.Int64
	errs, took := make([]error, callers), make([][]time.Duration, callers)
	var working sync.WaitGroup
	began := time.Now()
	end := began.Add(c.Settings.Sizes.Put)
	for k := range callers {
		working.Go(func() {
			for time.Now().Before(end) {
				start := time.Now()
				if err := call(c.ctx, int(next.Add(1))); err != nil {
					errs[k] = err
					return
				}
				took[k] = append(took[k], time.Since(start))
			}
		})
	}
	working.Wait()
	all, elapsed := []time.Duration{}, time.Since(began)
	for _, t := range took {
		all = append(all, t...)
	}
	c.addFigure("rate", float64(len(all))/elapsed.Seconds(), "/s")
	c.addPercentiles("", all, 0.5, 0.99)
	return c.minusSimulatedLoss(int64(len(all))), errors.Join(errs...)
}

// putChronos measures single calls of Put, and checks that all jobs are stored.
func putChronos(c *child, callers int) error {
	dir := c.path("data")
	s, err := c.open(chronos.Options{Dir: dir})
	if err != nil {
		return err
	}
	n, err := c.measureCalls(callers, func(ctx context.Context, i int) error {
		_, err := s.Put(ctx, waitingJob(i))
		return err
	})
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	found, err := c.countStored(dir)
	c.checkCount("jobs after the next start", found, n)
	return err
}
