package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
)

// startClosed starts a process on a directory with many jobs, one of which came due
// while nothing ran. The process before was closed.
func startClosed(c *child) error { return c.measureRestart(false) }

// startKilled does the same after the process before was killed.
func startKilled(c *child) error { return c.measureRestart(true) }

// measureRestart measures how long a process takes from its start to its first fire, on a directory
// with many jobs. A previous process puts one more job, which is overdue at the restart. kill says
// whether that process is killed or stops cleanly.
func (c *child) measureRestart(kill bool) error {
	n := strconv.Itoa(c.Settings.Sizes.Idle)
	dir, err := c.prepareOnce("fill", "idle-"+n, map[string]string{"jobs": n})
	if err != nil {
		return err
	}
	if c.Settings.CPUProfile != "" {
		kill = false // a profile is written at an orderly end
	}
	previous, err := c.startStep("leave", dir, nil) // runs leaveDueJob
	if err != nil {
		return err
	}
	m, err := previous.await("left", time.Minute)
	if err != nil {
		return err
	}
	if kill {
		previous.kill()
	} else if _, err := previous.end(time.Minute); err != nil {
		return err
	}
	time.Sleep(time.Until(time.Unix(0, m.Values["due"]).Add(100 * time.Millisecond)))
	return c.startOnce(dir)
}

// startOnce starts a process on a directory, and measures the time until its first fire.
func (c *child) startOnce(dir string) error {
	p, err := c.startStep("first", dir, nil) // runs awaitFirstFire
	if err != nil {
		return err
	}
	fired, err := p.await("fired", 10*time.Minute)
	if err != nil {
		return err
	}
	c.addFigure("first", float64(fired.Values["at"]-p.began.UnixNano())/1e6, "ms")
	c.addFigure("new", float64(fired.Values["new"])/1e6, "ms") // the time to open the scheduler
	result, err := p.end(time.Minute)
	if err != nil {
		return err
	}
	// The process must have found all waiting jobs, and the one that fired.
	for _, jobCount := range result.Controls {
		c.checkCount(jobCount.What, c.minusSimulatedLoss(jobCount.Got), int64(c.Settings.Sizes.Idle+1))
	}
	return nil
}

// leaveDueJob prepares the start-up measurement in a child process. It puts a job that is due in a
// second, and sends the due time to the parent. It never runs the job, so the next process finds it
// overdue.
func leaveDueJob(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.Dir})
	if err != nil {
		return err
	}
	due := time.Now().Add(time.Second)
	job := chronos.Job{ID: fmt.Sprintf("once-%d", os.Getpid()), Schedule: chronos.At(due), Handler: "noop", RemoveAfter: true}
	if _, err = s.Put(c.ctx, job); err == nil {
		err = c.sendToParent(message{Kind: "left", Values: map[string]int64{"due": due.UnixNano()}})
	}
	c.nextOrder() // blocks until the parent closes stdin or kills this process
	return errors.Join(err, s.Close())
}

// awaitFirstFire is the child process of the start-up measurement. It opens a directory with an
// overdue job, and tells the parent when the first handler was called ("at") and how long opening
// took ("new"). Its outcome carries the number of stored jobs, for the parent to check.
func awaitFirstFire(c *child) error {
	began := time.Now()
	s, err := c.open(chronos.Options{Dir: c.Dir})
	if err != nil {
		return err
	}
	timeToOpen := time.Since(began)
	jobCount := make(chan int64, 1)
	var once sync.Once
	stop, err := s.putAndRun(func(context.Context, chronos.Execution) (err error) {
		at := time.Now()
		once.Do(func() {
			err = c.sendToParent(message{Kind: "fired", Values: map[string]int64{"at": at.UnixNano(), "new": int64(timeToOpen)}})
			jobCount <- s.countJobs(c.ctx)
		})
		return err
	}, nil)
	if err != nil {
		return err
	}
	c.checkCount("jobs, the one that fired among them", <-jobCount, 1) // the parent replaces the 1 by the count it expects
	c.nextOrder()                                                      // blocks until the parent closes stdin
	return errors.Join(stop(), s.Close())
}

// countJobs returns the number of stored jobs, or -1 if they cannot be read.
func (s *scheduler) countJobs(ctx context.Context) (n int64) {
	for _, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return -1
		}
		n++
	}
	return n
}

// atOnce is due now, and then never.
type atOnce struct{ done bool }

func (a *atOnce) Next(t time.Time) time.Time {
	if a.done {
		return t.AddDate(1, 0, 0)
	}
	a.done = true
	return t
}

// startRobfig measures the time from a start to the first fire for robfig/cron. That includes adding
// all jobs, because it stores none.
func startRobfig(c *child) error {
	began, r := time.Now(), cron.New()
	fired := make(chan time.Time, 1)
	for range c.Settings.Sizes.Idle {
		if _, err := r.AddFunc(onceAYear, func() {}); err != nil {
			return err
		}
	}
	r.Schedule(&atOnce{}, cron.FuncJob(func() { fired <- time.Now() }))
	r.Start()
	defer r.Stop()
	return c.awaitFirst(began, fired, func() int { return len(r.Entries()) })
}

// startGocron measures the time from a start to the first fire for gocron. That includes adding all
// jobs, because it stores none.
func startGocron(c *child) error {
	began := time.Now()
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	fired := make(chan time.Time, 1)
	for range c.Settings.Sizes.Idle {
		if _, err := s.NewJob(gocron.CronJob(onceAYear, false), gocron.NewTask(func() {})); err != nil {
			return err
		}
	}
	once := gocron.OneTimeJob(gocron.OneTimeJobStartImmediately())
	if _, err := s.NewJob(once, gocron.NewTask(func() { fired <- time.Now() })); err != nil {
		return err
	}
	s.Start()
	err = c.awaitFirst(began, fired, func() int { return len(s.Jobs()) })
	return errors.Join(err, s.Shutdown())
}

// awaitFirst reports the time from began to the first fire, and checks that the scheduler has all
// jobs.
func (c *child) awaitFirst(began time.Time, fired <-chan time.Time, count func() int) error {
	select {
	case at := <-fired:
		c.addFigure("first", float64(at.Sub(began))/1e6, "ms")
	case <-time.After(10 * time.Minute):
		return errors.New("nothing was fired")
	}
	time.Sleep(100 * time.Millisecond)
	c.checkCount("jobs, the one that fired among them", c.minusSimulatedLoss(int64(count())), int64(c.Settings.Sizes.Idle+1))
	return nil
}

// openChronos measures how long New takes with an empty directory, until the scheduler is ready.
func openChronos(c *child) error {
	var took []time.Duration
	for i := range c.Settings.Sizes.Opens {
		began := time.Now()
		s, err := c.open(chronos.Options{Dir: c.path("data-" + strconv.Itoa(i))})
		if err != nil {
			return err
		}
		if s.Status().Ready {
			took = append(took, time.Since(began))
		}
		_, err = s.Put(c.ctx, waitingJob(i))
		if err := errors.Join(err, s.Close()); err != nil {
			return err
		}
	}
	c.checkCount("schedulers that were ready when New returned", c.minusSimulatedLoss(int64(len(took))), int64(c.Settings.Sizes.Opens))
	c.addPercentiles("", took, 0.5, 1)
	return nil
}
