package main

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/riverqueue/river"
)

// dailyChronos runs a daily job at the start, which shows that the scheduler works, and measures the time after it.
func dailyChronos(c *child, options chronos.Options) error {
	s, err := c.open(options)
	if err != nil {
		return err
	}
	defer s.Close()
	job := chronos.Job{ID: "report", Handler: "noop", Schedule: chronos.Every(24 * time.Hour).Anchor(time.Now().Add(12 * time.Hour))}
	stop, err := s.putAndRun(func(context.Context, chronos.Execution) error { return nil }, []chronos.Job{job})
	if err != nil {
		return err
	}
	if _, err := s.Trigger(c.ctx, job.ID, chronos.TriggerRequest{}); err != nil {
		return errors.Join(err, stop())
	}
	err = c.measureWakeUps(s.countSucceeded)
	return errors.Join(err, stop())
}

// dailyRiver does the same with River's defaults, because tuning it for speed makes it wake more often.
func dailyRiver(c *child) error {
	options := riverDefaults(&noopWorker{work: func(noopArgs, time.Time) {}}, everydayLimit)
	job := func() (river.JobArgs, *river.InsertOpts) { return noopArgs{}, nil }
	options.PeriodicJobs = []*river.PeriodicJob{
		river.NewPeriodicJob(river.PeriodicInterval(24*time.Hour), job, &river.PeriodicJobOpts{RunOnStart: true}),
	}
	r, err := c.openRiverOnSQLite(options)
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	err = c.measureWakeUps(r.countCompleted)
	return errors.Join(err, r.stop())
}

// measureWakeUps measures what this process does once the daily run is over and the engine has come to rest.
func (c *child) measureWakeUps(countRecorded func(context.Context) (int64, error)) error {
	pause(c.ctx, min(warmUpTime, 2*c.Settings.Sizes.Quiet))
	began := time.Now()
	before := spentSoFar()
	woken := wakeUps()
	if !pause(c.ctx, c.Settings.Sizes.Quiet) {
		return c.ctx.Err()
	}
	took := time.Since(began)
	c.addFigure("wake-ups", (wakeUps()-woken)/took.Seconds(), "/s")
	cost := before.since()
	c.addFigure("cpu", cost.processor.Seconds()/took.Hours(), "s/h")
	c.addFigure("written", float64(cost.written)/1e6/took.Hours(), "MB/h")
	recorded, err := countRecorded(c.ctx)
	c.checkCount("successes that are recorded", c.minusSimulatedLoss(recorded), 1)
	return err
}
