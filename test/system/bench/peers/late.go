package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/go-co-op/gocron/v2"
	"github.com/hibiken/asynq"
	"github.com/riverqueue/river"
	"github.com/robfig/cron/v3"
)

const everySecond = "* * * * * *"

func jobName(i int) string { return fmt.Sprintf("job-%05d", i) }

// jobNumber is what jobName made a name of.
func jobNumber(name string) int {
	_, digits, _ := strings.Cut(name, "-")
	n, _ := strconv.Atoi(digits)
	return n
}

// lateChronos has Chronos fire a job every second, and notes each start in t. The other functions
// here do the same with other schedulers.
func lateChronos(c *child, t *startLog) error {
	s, err := c.open(chronos.Options{Dir: c.path("data"), Concurrency: max(t.jobs, 10_000)}) // robfig/cron has no limit
	if err != nil {
		return err
	}
	defer s.Close()
	handle := func(_ context.Context, x chronos.Execution) error {
		t.recordForDue(jobNumber(x.Job), x.Due, time.Now())
		return nil
	}
	jobs := make([]chronos.Job, t.jobs)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: jobName(i), Schedule: chronos.Cron(everySecond), Handler: "noop"}
	}
	stop, err := s.putAndRun(handle, c.withoutSkipsIfShort(jobs))
	if err != nil {
		return err
	}
	if err := c.awaitMeasurement(); err != nil {
		return err
	}
	if err := stop(); err != nil {
		return err
	}
	ended, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for as many starts", ended, t.totalStarts.Load())
	return err
}

// withoutSkipsIfShort makes the jobs run for every due time if -short is set. Several measurements
// then share the machine, and with the default policies a stall of one second would skip a due time.
func (c *child) withoutSkipsIfShort(jobs []chronos.Job) []chronos.Job {
	if c.Settings.Short {
		for i := range jobs {
			jobs[i].Overlap, jobs[i].Misfire = chronos.OverlapAllowAll, chronos.MisfireAll
		}
	}
	return jobs
}

// lateRobfig has robfig/cron fire each job every second, and records the starts in t until the
// measurement ends.
func lateRobfig(c *child, t *startLog) error {
	r := cron.New(cron.WithSeconds(), cron.WithLocation(time.UTC))
	for i := range t.jobs {
		if _, err := r.AddFunc(everySecond, func() { t.recordNext(i, time.Now()) }); err != nil {
			return err
		}
	}
	r.Start()
	defer r.Stop()
	return c.awaitMeasurement()
}

// lateGocron has gocron fire each job every second, and records the starts in t until the measurement
// ends.
func lateGocron(c *child, t *startLog) error {
	s, err := gocron.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		return err
	}
	for i := range t.jobs {
		if _, err := s.NewJob(gocron.CronJob(everySecond, true), gocron.NewTask(func() { t.recordNext(i, time.Now()) })); err != nil {
			return err
		}
	}
	s.Start()
	if err := c.awaitMeasurement(); err != nil {
		return err
	}
	return s.Shutdown()
}

// lateTimer fires jobs with Go's timers alone, as a lower limit for all schedulers. Each job sets
// its next timer.
func lateTimer(c *child, t *startLog) error {
	first := time.Now().Truncate(time.Second).Add(2 * time.Second)
	for i := range t.jobs {
		due := first
		var fire func()
		fire = func() {
			now, was := time.Now(), due
			due = due.Add(time.Second)
			time.AfterFunc(due.Sub(now), fire)
			t.recordForDue(i, was, now)
		}
		time.AfterFunc(time.Until(due), fire)
	}
	return c.awaitMeasurement()
}

type secondly struct{}

func (secondly) Next(t time.Time) time.Time { return t.Truncate(time.Second).Add(time.Second) }

// lateRiver has River fire each job every second, and records the starts in t until the measurement
// ends. It checks that River's database has a completed row for each start.
func lateRiver(c *child, t *startLog) error {
	var periodic []*river.PeriodicJob
	for i := range t.jobs {
		periodic = append(periodic, river.NewPeriodicJob(secondly{},
			func() (river.JobArgs, *river.InsertOpts) { return noopArgs{Job: i}, nil }, &river.PeriodicJobOpts{}))
	}
	r, err := c.openRiver(func(a noopArgs, due time.Time) { t.recordForDue(a.Job, due, time.Now()) }, periodic)
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	if err := c.awaitMeasurement(); err != nil {
		return err
	}
	if err := r.stop(); err != nil {
		return err
	}
	ended, err := r.countCompleted(c.ctx)
	c.checkCount("rows that completed, for as many starts", ended, t.totalStarts.Load())
	return err
}

// lateAsynq has asynq run a task for each job every second, and records the starts in t until the
// measurement ends. It enqueues all tasks in advance, and sets the first due time late enough to
// finish that.
func lateAsynq(c *child, t *startLog) error {
	q, err := c.openAsynq()
	if err != nil {
		return err
	}
	defer q.close()
	size := c.Settings.Sizes
	seconds := t.slotsPerJob - spareSeconds + 2                             // seconds of warm-up and measurement, and a margin of two
	timeToEnqueue := time.Duration(seconds*t.jobs) * 200 * time.Microsecond // an estimate
	t.setFirstDue(time.Now().Add(size.Warm + timeToEnqueue))
	for i := range seconds {
		if err := q.enqueueMany(t.jobs, time.Unix(t.firstDueSecond+int64(i), 0)); err != nil {
			return err
		}
	}
	if time.Now().Unix() >= t.firstDueSecond {
		return errors.New("enqueueing took so long that the first tasks were due before the last were there")
	}
	if err := q.start(func(_ context.Context, task *asynq.Task) error {
		at := time.Now()
		var a noopArgs
		err := json.Unmarshal(task.Payload(), &a)
		t.recordForDue(a.Job, time.Unix(a.Due, 0), at)
		return err
	}); err != nil {
		return err
	}
	return c.awaitMeasurement()
}
