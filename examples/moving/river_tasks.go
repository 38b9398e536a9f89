package moving

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/robfig/cron/v3"
)

// The five tasks of docs/moving.md#comparison in River.

type noArgs struct{}

func (noArgs) Kind() string { return "report" }

func riverOneFunction(c *river.Client[pgx.Tx], workers *river.Workers, report func(context.Context, *river.Job[noArgs]) error) error {
	river.AddWorker(workers, river.WorkFunc(report))
	nine, err := cron.ParseStandard("0 9 * * MON-FRI")
	if err != nil {
		return err
	}
	args := func() (river.JobArgs, *river.InsertOpts) { return noArgs{}, nil }
	c.PeriodicJobs().Add(river.NewPeriodicJob(nine, args, nil))
	return nil
}

func riverAtStart(c *river.Client[pgx.Tx], workers *river.Workers, report func(context.Context, *river.Job[noArgs]) error) {
	river.AddWorker(workers, river.WorkFunc(report))
	args := func() (river.JobArgs, *river.InsertOpts) { return noArgs{}, nil }
	hourly := river.NewPeriodicJob(river.PeriodicInterval(time.Hour), args, &river.PeriodicJobOpts{RunOnStart: true})
	c.PeriodicJobs().Add(hourly)
}

func (order) Kind() string { return "remind" }

func riverLater(ctx context.Context, c *river.Client[pgx.Tx], workers *river.Workers, remind func(context.Context, *river.Job[order]) error, o order, at time.Time) error {
	river.AddWorker(workers, river.WorkFunc(remind))
	_, err := c.Insert(ctx, o, &river.InsertOpts{ScheduledAt: at})
	return err
}

func riverCancel(ctx context.Context, c *river.Client[pgx.Tx], workers *river.Workers, remind func(context.Context, *river.Job[order]) error, o order, at time.Time, id string) error {
	river.AddWorker(workers, river.WorkFunc(remind))
	_, err := c.Insert(ctx, o, &river.InsertOpts{ScheduledAt: at})
	if err != nil {
		return err
	}
	ofOrder := river.NewJobDeleteManyParams().Kinds("remind").Where("args->>'ID' = @id", river.NamedArgs{"id": id})
	_, err = c.JobDeleteMany(ctx, ofOrder)
	return err
}

func (user) Kind() string { return "greet" }

func riverZones(c *river.Client[pgx.Tx], workers *river.Workers, greet func(context.Context, *river.Job[user]) error, users []user) error {
	river.AddWorker(workers, river.WorkFunc(greet))
	for _, u := range users {
		nine, err := cron.ParseStandard("CRON_TZ=" + u.Zone + " 0 9 * * *")
		if err != nil {
			return err
		}
		c.PeriodicJobs().Add(river.NewPeriodicJob(nine, func() (river.JobArgs, *river.InsertOpts) { return u, nil }, nil))
	}
	return nil
}
