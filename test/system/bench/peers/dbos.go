package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5/pgxpool"
)

// dbosClient is DBOS Transact in a schema of its own. It takes no part in the cases about lateness,
// because it delays each scheduled start on purpose, by up to a tenth of the interval.
type dbosClient struct {
	db      *database
	ctx     dbos.Context
	counter execCounter
}

// openDBOS prepares DBOS with one workflow, which has no steps. It does not launch it.
func (c *child) openDBOS() (*dbosClient, error) {
	db, err := c.openDatabase()
	if err != nil {
		return nil, err
	}
	d := &dbosClient{db: db}
	pool, err := pgxpool.NewWithConfig(c.ctx, db.pool.Config()) // DBOS closes its pool
	if err == nil {
		d.ctx, err = dbos.NewContext(c.ctx, dbos.Config{AppName: "peers", SystemDBPool: pool, DatabaseSchema: db.schema, Logger: logger()})
	}
	if err != nil {
		db.close()
		return nil, err
	}
	dbos.RegisterWorkflow(d.ctx, d.noop, dbos.WithWorkflowName("noop"))
	return d, nil
}

func (d *dbosClient) noop(dbos.Context, dbos.ScheduledWorkflowInput) (any, error) {
	d.counter.count()
	return true, nil
}

func (d *dbosClient) close() {
	_ = dbos.Shutdown(d.ctx, time.Minute) // everything is counted by now
	d.db.close()
}

// count counts the rows of a table, which a condition may follow.
func (d *dbosClient) count(table string) (n int64, err error) {
	err = d.db.pool.QueryRow(d.ctx, "SELECT count(*) FROM "+d.db.schema+"."+table).Scan(&n)
	return n, err
}

// dbosRate measures workflows that many callers start one by one, because DBOS has no call that
// starts many new ones. They bypass its queues, which would add a write to each.
func dbosRate(c *child) error {
	d, err := c.openDBOS()
	if err != nil {
		return err
	}
	defer d.close()
	if err := dbos.Launch(d.ctx); err != nil {
		return err
	}
	errs := make([]error, c.Settings.Sizes.Callers)
	err = c.measureRate(&d.counter, func(ctx context.Context) error {
		var working sync.WaitGroup
		for i := range errs {
			working.Go(func() { errs[i] = d.runWorkflows(ctx) })
		}
		working.Wait()
		return nil
	}, func() error { return errors.Join(errs...) })
	if err != nil {
		return err
	}
	c.note("the database's processor time is not in that")
	ended, err := d.count("workflow_status WHERE status = 'SUCCESS'")
	c.checkCount("rows that succeeded, for as many starts", c.minusSimulatedLoss(d.counter.ran.Load()), ended)
	return err
}

// runWorkflows runs one workflow after the other, until ctx ends.
func (d *dbosClient) runWorkflows(ctx context.Context) error {
	for ctx.Err() == nil {
		workflow, err := dbos.RunWorkflow(d.ctx, d.noop, dbos.ScheduledWorkflowInput{})
		if err != nil {
			return err
		}
		if _, err := workflow.GetResult(); err != nil {
			return err
		}
	}
	return nil
}

// waitingSchedule is waitingJob for DBOS.
func waitingSchedule(i int) dbos.ScheduleSpec {
	return dbos.ScheduleSpec{ScheduleName: jobName(i), Schedule: "0 30 2 1 1 *", WorkflowName: "noop"}
}

// bulkDBOS measures how fast DBOS takes many schedules in one call.
func bulkDBOS(c *child) error {
	d, err := c.openDBOS()
	if err != nil {
		return err
	}
	defer d.close()
	schedules := make([]dbos.ScheduleSpec, c.Settings.Sizes.Bulk)
	for i := range schedules {
		schedules[i] = waitingSchedule(i)
	}
	began := time.Now()
	if err := dbos.ApplySchedules(d.ctx, schedules); err != nil {
		return err
	}
	c.addFigure("rate", float64(len(schedules))/time.Since(began).Seconds(), "/s")
	rows, err := d.count("workflow_schedules")
	c.checkCount("rows", c.minusSimulatedLoss(rows), int64(len(schedules)))
	return err
}

// putDBOS measures single calls that create a schedule.
func putDBOS(c *child, callers int) error {
	d, err := c.openDBOS()
	if err != nil {
		return err
	}
	defer d.close()
	n, err := c.measureCalls(callers, func(_ context.Context, i int) error { return dbos.CreateSchedule(d.ctx, waitingSchedule(i)) })
	if err != nil {
		return err
	}
	rows, err := d.count("workflow_schedules")
	c.checkCount("rows", rows, n)
	return err
}
