package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
)

// idleChronos measures how much memory a waiting job takes. A process with no jobs is the baseline.
// Processes with a tenth of the jobs and with all show whether memory grows linearly.
func idleChronos(c *child) error {
	n := c.Settings.Sizes.Idle
	var baselineKiB, tenthExtraKiB float64
	for _, jobs := range []int{0, n / 10, n} {
		// One child process stores the jobs, and a fresh one measures its memory while idle.
		dir, err := c.prepareOnce("fill", "idle-"+strconv.Itoa(jobs), map[string]string{"jobs": strconv.Itoa(jobs)})
		if err != nil {
			return err
		}
		result, err := c.runStep("rest", dir, nil)
		if err != nil {
			return err
		}
		kib, _ := result.value("resident")
		anonymous, _ := result.value("anonymous")
		c.note("%d jobs: %.1f MiB resident, %.1f of them not backed by files", jobs, kib/1024, anonymous/1024)
		switch jobs {
		case 0:
			baselineKiB = kib
			continue
		case n:
			c.addFigure("per job", (kib-baselineKiB)*1024/float64(n), "B")
			c.addFigure("a tenth", tenthExtraKiB*1024/float64(n/10), "B")
			if tenthExtraKiB > 0 {
				c.addFigure("growth", (kib-baselineKiB)/tenthExtraKiB/10, "") // 1 means linear
			}
		default:
			tenthExtraKiB = kib - baselineKiB
		}
		for _, seen := range result.Controls { // the child's count of its jobs
			c.checkCount("jobs found", c.minusSimulatedLoss(seen.Got), int64(jobs))
		}
	}
	return nil
}

// fillWithJobs fills a directory with jobs that are not due for a long time.
func fillWithJobs(c *child) error {
	n, err := strconv.Atoi(c.Args["jobs"])
	if err != nil {
		return err
	}
	s, err := c.open(chronos.Options{Dir: c.Dir})
	if err != nil {
		return err
	}
	for from := 0; from < n && err == nil; from += 50_000 {
		_, err = s.PutAll(c.ctx, waitingJobs(from, min(50_000, n-from)))
	}
	return errors.Join(err, s.Close())
}

// warmUpTime is how long a scheduler runs before its memory is looked at: longer than until a million
// jobs are verified and the store dozes.
const warmUpTime = 15 * time.Second

// measureAtRest runs a scheduler on a filled directory, and measures its memory while nothing is
// due.
func measureAtRest(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.Dir})
	if err != nil {
		return err
	}
	defer s.Close()
	stop, err := s.putAndRun(func(context.Context, chronos.Execution) error { return nil }, nil)
	if err != nil {
		return err
	}
	time.Sleep(warmUpTime)
	all, anonymous := memoryAtRest()
	c.addFigure("resident", float64(all), "KiB")
	c.addFigure("anonymous", float64(anonymous), "KiB")
	var n int64
	for _, err := range s.Jobs(c.ctx, nil) {
		if err != nil {
			return err
		}
		n++
	}
	c.checkCount("jobs", n, n) // only passes n to the parent, which checks it
	return stop()
}

func idleRobfig(c *child) error {
	r := cron.New()
	return c.idlePeer(func() error {
		_, err := r.AddFunc(onceAYear, func() {})
		return err
	}, func() { r.Start() }, func() int { return len(r.Entries()) })
}

// idleGocron measures how much memory a waiting job takes in gocron.
func idleGocron(c *child) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	err = c.idlePeer(func() error {
		_, err := s.NewJob(gocron.CronJob(onceAYear, false), gocron.NewTask(func() {}))
		return err
	}, s.Start, func() int { return len(s.Jobs()) })
	return errors.Join(err, s.Shutdown())
}

// idlePeer measures how much memory a waiting job takes in another scheduler, which keeps its jobs
// only in memory. add adds one job.
func (c *child) idlePeer(add func() error, start func(), count func() int) error {
	before, _ := memoryAtRest()
	n := c.Settings.Sizes.Idle
	for i := range n {
		if err := add(); err != nil {
			return err
		}
		if i+1 == n/10 {
			now, _ := memoryAtRest()
			c.addFigure("a tenth", float64(now-before)*1024/float64(n/10), "B")
		}
	}
	start()
	time.Sleep(time.Second)
	now, _ := memoryAtRest()
	c.addFigure("per job", float64(now-before)*1024/float64(n), "B")
	c.checkCount("jobs", c.minusSimulatedLoss(int64(count())), int64(n))
	return nil
}

// emptyChronos measures the memory and processor time of Chronos without jobs.
func emptyChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	stop, err := s.putAndRun(func(context.Context, chronos.Execution) error { return nil }, nil)
	if err != nil {
		return err
	}
	if err := c.watchIdleness(); err != nil {
		return err
	}
	running := int64(0)
	if st := s.Status(); st.Running && st.Ready {
		running = 1
	}
	c.checkCount("schedulers that are ready and run", c.minusSimulatedLoss(running), 1)
	return errors.Join(stop(), s.Close())
}

func emptyRobfig(c *child) error {
	r := cron.New()
	r.Start()
	c.checkCount("schedulers", c.minusSimulatedLoss(1), 1)
	return c.watchIdleness()
}

// emptyGocron measures the memory and processor time of gocron without jobs.
func emptyGocron(c *child) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	s.Start()
	c.checkCount("schedulers", c.minusSimulatedLoss(1), 1) // a measurement without any count is refused
	return errors.Join(c.watchIdleness(), s.Shutdown())
}

// emptyNothing is this program without any scheduler, but with all of them linked in.
func emptyNothing(c *child) error {
	c.checkCount("programs", c.minusSimulatedLoss(1), 1)
	return c.watchIdleness()
}

// watchIdleness measures how much memory and processor time this process needs while nothing is
// due.
func (c *child) watchIdleness() error {
	time.Sleep(c.Settings.Sizes.Empty / 10) // let the work of starting up end
	began, cpuTime := time.Now(), processorTime()
	if !pause(c.ctx, c.Settings.Sizes.Empty) {
		return c.ctx.Err()
	}
	cpuTime = processorTime() - cpuTime
	c.addFigure("cpu", 100*cpuTime.Seconds()/time.Since(began).Seconds(), "% of a core")
	all, anonymous := residentMemory()
	c.addFigure("resident", float64(all)/1024, "MiB")
	c.addFigure("anonymous", float64(anonymous)/1024, "MiB")
	return nil
}
