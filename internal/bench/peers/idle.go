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

// idleChronos measures how much memory a waiting job takes. It compares processes with no jobs,
// with a tenth of the jobs, and with all.
func idleChronos(c *child) error {
	n := c.Settings.Sizes.Idle
	var before, tenth float64
	for _, jobs := range []int{0, n / 10, n} {
		dir, err := c.prepareOnce("fill", "idle-"+strconv.Itoa(jobs), map[string]string{"jobs": strconv.Itoa(jobs)})
		if err != nil {
			return err
		}
		o, err := c.step("rest", dir, nil)
		if err != nil {
			return err
		}
		kib, _ := o.value("resident")
		anonymous, _ := o.value("anonymous")
		c.note("%d jobs: %.1f MiB resident, %.1f of them not backed by files", jobs, kib/1024, anonymous/1024)
		switch jobs {
		case 0:
			before = kib
			continue
		case n:
			c.figure("per job", (kib-before)*1024/float64(n), "B")
			c.figure("a tenth", tenth*1024/float64(n/10), "B")
			if tenth > 0 {
				c.figure("growth", (kib-before)/tenth/10, "") // 1 means linear
			}
		default:
			tenth = kib - before
		}
		for _, seen := range o.Controls {
			c.checkCount("jobs found", c.counted(seen.Got), int64(jobs))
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

// atRest is how long a scheduler runs before its memory is looked at: longer than until a million
// jobs are verified and the store dozes.
const atRest = 15 * time.Second

// measureAtRest runs a scheduler on a filled directory, and measures its memory while nothing is
// due.
func measureAtRest(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.Dir})
	if err != nil {
		return err
	}
	defer s.Close()
	stop, err := s.run(func(context.Context, chronos.Execution) error { return nil }, nil)
	if err != nil {
		return err
	}
	time.Sleep(atRest)
	all, anonymous := memoryAtRest()
	c.figure("resident", float64(all), "KiB")
	c.figure("anonymous", float64(anonymous), "KiB")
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
			c.figure("a tenth", float64(now-before)*1024/float64(n/10), "B")
		}
	}
	start()
	time.Sleep(time.Second)
	now, _ := memoryAtRest()
	c.figure("per job", float64(now-before)*1024/float64(n), "B")
	c.checkCount("jobs", c.counted(int64(count())), int64(n))
	return nil
}

// emptyChronos measures a scheduler without jobs.
func emptyChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	stop, err := s.run(func(context.Context, chronos.Execution) error { return nil }, nil)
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
	c.checkCount("schedulers that are ready and run", c.counted(running), 1)
	return errors.Join(stop(), s.Close())
}

func emptyRobfig(c *child) error {
	r := cron.New()
	r.Start()
	c.checkCount("schedulers", c.counted(1), 1)
	return c.watchIdleness()
}

func emptyGocron(c *child) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	s.Start()
	c.checkCount("schedulers", c.counted(1), 1)
	return errors.Join(c.watchIdleness(), s.Shutdown())
}

// emptyNothing is this program without any scheduler, but with all of them linked in.
func emptyNothing(c *child) error {
	c.checkCount("programs", c.counted(1), 1)
	return c.watchIdleness()
}

// watchIdleness measures how much memory and processor time this process needs while nothing is
// due.
func (c *child) watchIdleness() error {
	time.Sleep(c.Settings.Sizes.Empty / 10)
	began, used := time.Now(), processorTime()
	if !pause(c.ctx, c.Settings.Sizes.Empty) {
		return c.ctx.Err()
	}
	used = processorTime() - used
	c.figure("cpu", 100*used.Seconds()/time.Since(began).Seconds(), "% of a core")
	all, anonymous := residentMemory()
	c.figure("resident", float64(all)/1024, "MiB")
	c.figure("anonymous", float64(anonymous)/1024, "MiB")
	return nil
}
