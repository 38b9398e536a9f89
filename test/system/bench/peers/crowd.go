package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// crowdChronos measures daily jobs that are all due at one instant, as those of customers at 09:00 are.
func crowdChronos(c *child) error {
	return c.measureCrowd(c.Settings.Sizes.Crowd, (*scheduler).putJobs)
}

// crowdTenfold does the same with ten times as many.
func crowdTenfold(c *child) error {
	return c.measureCrowd(10*c.Settings.Sizes.Crowd, (*scheduler).putJobs)
}

// A booking gives some customers a schedule.
type booking func(s *scheduler, ctx context.Context, customers []string, schedule chronos.Schedule) error

// measureCrowd stores the jobs, opens the directory again, and measures from the instant at which n of them
// are due until the last has started. Meanwhile a job with a high priority is due each second.
func (c *child) measureCrowd(n int, book booking) error {
	options := chronos.Options{Dir: c.path("data")}
	due, err := c.storeCrowd(options, n, book)
	if err != nil {
		return err
	}
	stored := mebibytesIn(filepath.Join(options.Dir, "state"))
	began := time.Now()
	s, err := c.open(options)
	if err != nil {
		return err
	}
	defer s.Close()
	c.addFigure("stored", stored, "MiB")
	c.addFigure("new", float64(time.Since(began))/1e6, "ms")
	counter, latest := &execCounter{loseEvery: int64(c.Settings.Lose)}, new(atomic.Int64)
	stop, err := s.putAndRun(func(_ context.Context, x chronos.Execution) error {
		if x.Job != "bystander" {
			counter.count()
		} else if !x.Due.Before(due) {
			latest.Store(max(latest.Load(), int64(time.Since(x.Due))))
		}
		return nil
	}, []chronos.Job{{ID: "bystander", Handler: "noop", Schedule: chronos.Every(time.Second), Priority: 100}})
	if err != nil {
		return err
	}
	memoryAtRest() // the jobs were stored by this process
	if time.Until(due) < time.Second {
		return errors.Join(errors.New("the jobs were not stored in time"), stop())
	}
	cpuTime, memory := processorTime(), watchMemory()
	ctx, cancel := context.WithDeadline(c.ctx, due.Add(time.Minute+time.Duration(n)*time.Millisecond))
	defer cancel()
	awaitCount(ctx, &counter.ran, n)
	c.addFigure("rate", float64(n)/time.Since(due).Seconds(), "/s")
	c.addFigure("cpu", float64((processorTime()-cpuTime).Microseconds())/float64(n), "µs/exec")
	c.addFigure("bystander", float64(latest.Load())/1e6, "ms")
	c.addPeaks(memory.end())
	c.checkCount("starts", counter.reportedRuns(), int64(n))
	return stop()
}

// addPeaks adds the most memory that the process had: with the pages of mapped files, and without.
func (c *child) addPeaks(samples []sample) {
	var peak sample
	for _, s := range samples {
		peak.resident, peak.anonymous = max(peak.resident, s.resident), max(peak.anonymous, s.anonymous)
	}
	c.addFigure("peak", float64(peak.resident)/1024, "MiB")
	c.addFigure("unmapped", float64(peak.anonymous)/1024, "MiB")
}

// storeCrowd stores n jobs that are due soon, and returns when. They lie evenly among as many that are not due
// as make up the size Stored.
func (c *child) storeCrowd(options chronos.Options, n int, book booking) (due time.Time, err error) {
	s, err := c.open(options)
	if err != nil {
		return due, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	began, step := time.Now(), max(c.Settings.Sizes.Stored/n, 1)
	if err := s.putCustomers(c.ctx, book, n*step, chronos.Cron(onceAYear), func(i int) bool { return i%step != 0 }); err != nil {
		return due, err
	}
	due = time.Now().Add(8*time.Second + time.Duration(n)*(70+5*time.Duration(step))*time.Microsecond).Truncate(time.Second).UTC()
	daily := chronos.Cron(fmt.Sprintf("%d %d %d * * *", due.Second(), due.Minute(), due.Hour()))
	err = s.putCustomers(c.ctx, book, n*step, daily, func(i int) bool { return i%step == 0 })
	c.addFigure("load", time.Since(began).Seconds(), "s")
	return due, err
}

// putCustomers books each chosen one of n customers.
func (s *scheduler) putCustomers(ctx context.Context, book booking, n int, schedule chronos.Schedule, chosen func(int) bool) error {
	const perCall = 50_000
	var customers []string
	for i := range n {
		if chosen(i) {
			customers = append(customers, fmt.Sprintf("customer/%08d", i))
		}
		if len(customers) == perCall || i == n-1 {
			if err := book(s, ctx, customers, schedule); err != nil {
				return err
			}
			customers = customers[:0]
		}
	}
	return nil
}

// putJobs is the booking with a job for each customer.
func (s *scheduler) putJobs(ctx context.Context, customers []string, schedule chronos.Schedule) error {
	jobs := make([]chronos.Job, len(customers))
	for i, id := range customers {
		jobs[i] = chronos.Job{ID: id, Handler: "noop", Schedule: schedule}
	}
	_, err := s.PutAll(ctx, jobs)
	return err
}
