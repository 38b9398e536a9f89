package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// customersChronos is an uptime service: in each period, it checks each customer's site, which takes 20 to 200 ms.
// The first period is not measured, because a customer's first run finds no history.
func customersChronos(c *child) error {
	const periods = 2
	period := c.Settings.Sizes.Quiet
	customers := int(period / quietPause)
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()

	var from, to time.Time // the due times that are measured
	var late delays
	var ran atomic.Int64
	check := chronos.Define(s.Scheduler, chronos.Job{ID: "check", Parallel: 200}, func(_ context.Context, x chronos.Execution, _ string) error {
		if !x.Due.Before(from) && x.Due.Before(to) {
			late.add(time.Since(x.Due))
		}
		time.Sleep(20*time.Millisecond + rand.N(180*time.Millisecond))
		ran.Add(1)
		return nil
	})
	if err := scheduleSites(c.ctx, check, customers, period); err != nil {
		return err
	}
	from = time.Now().Add(period)
	to = from.Add(periods * period)
	stop, err := s.startRun()
	if err != nil {
		return err
	}

	runs := periods * customers
	pause(c.ctx, time.Until(from))
	entries := s.Status().AppliedIndex
	before := spentSoFar()
	pause(c.ctx, time.Until(to))
	c.addCost(before.since(), runs)
	c.addFigure("entries", float64(s.Status().AppliedIndex-entries)/float64(runs), "")
	c.addPercentiles("late ", c.awaitStarts(&late, runs), 0.5, 0.99, 1)
	if err := errors.Join(stop(), c.ctx.Err()); err != nil {
		return err
	}
	recorded, err := s.countSucceeded(c.ctx)
	c.checkCount("successes that are recorded", recorded, ran.Load())
	return err
}

// scheduleSites gives each customer a random time in the period. The seed is fixed, because the gaps between these
// times decide how many runs can share a write.
func scheduleSites(ctx context.Context, check *chronos.TypedJob[string], customers int, period time.Duration) error {
	random := rand.New(rand.NewPCG(1, 1))
	for i := range customers {
		site := fmt.Sprint("site/", i)
		anchor := time.Unix(0, random.Int64N(int64(period)))
		if _, err := check.Schedule(ctx, site, chronos.Every(period).Anchor(anchor), site); err != nil {
			return err
		}
	}
	return nil
}
