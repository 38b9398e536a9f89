package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/riverqueue/river/rivertype"
)

// noopArgs is a job of River, and a task of asynq.
type noopArgs struct {
	Job int   `json:"job"`
	Due int64 `json:"due,omitempty"` // second
}

func (noopArgs) Kind() string { return "noop" }

// riverClient is River on a database of its own.
type riverClient struct {
	riverDatabase
	client riverCalls
}

// riverDatabase is PostgreSQL or SQLite.
type riverDatabase interface {
	count(ctx context.Context, table, condition string) (int64, error)
	close()
}

// riverCalls is the part of a river.Client that is the same for all databases.
type riverCalls interface {
	Start(context.Context) error
	Stop(context.Context) error
	Insert(context.Context, river.JobArgs, *river.InsertOpts) (*rivertype.JobInsertResult, error)
	InsertMany(context.Context, []river.InsertManyParams) ([]*rivertype.JobInsertResult, error)
	InsertManyFast(context.Context, []river.InsertManyParams) (int, error)
}

type noopWorker struct {
	river.WorkerDefaults[noopArgs]
	work func(noopArgs, time.Time)
}

func (w *noopWorker) Work(_ context.Context, job *river.Job[noopArgs]) error {
	w.work(job.Args, job.ScheduledAt)
	return nil
}

// openRiver connects to PostgreSQL, and prepares River in a schema that only this process uses.
// Without work, the client only inserts.
func (c *child) openRiver(work func(noopArgs, time.Time), periodic []*river.PeriodicJob) (*riverClient, error) {
	if work == nil {
		return c.openRiverWith(&river.Config{})
	}
	options := riverConfig(&noopWorker{work: work}, river.QueueNumWorkersMax)
	options.PeriodicJobs = periodic
	return c.openRiverWith(options)
}

// riverDefaults has River run up to limit jobs at once.
func riverDefaults[T river.JobArgs](worker river.Worker[T], limit int) *river.Config {
	workers := river.NewWorkers()
	river.AddWorker(workers, worker)
	return &river.Config{Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: limit}}}
}

// riverConfig tunes River for a full queue: it fetches jobs without a pause.
func riverConfig[T river.JobArgs](worker river.Worker[T], limit int) *river.Config {
	options := riverDefaults(worker, limit)
	options.FetchCooldown = river.FetchCooldownMin
	options.FetchPollInterval = 10 * time.Millisecond
	return options
}

// openRiverWith is openRiver for any worker and limit.
func (c *child) openRiverWith(options *river.Config) (*riverClient, error) {
	db, err := c.openDatabase()
	if err != nil {
		return nil, err
	}
	options.Schema = db.schema
	return newRiver(c.ctx, db, riverpgxv5.New(db.pool), options)
}

// newRiver creates River's tables and its client. If that fails, it closes db.
func newRiver[Tx any](ctx context.Context, db riverDatabase, driver riverdriver.Driver[Tx], options *river.Config) (_ *riverClient, err error) {
	defer func() {
		if err != nil {
			db.close()
		}
	}()
	m, err := rivermigrate.New(driver, &rivermigrate.Config{Schema: options.Schema, Logger: logger()})
	if err != nil {
		return nil, err
	}
	if _, err := m.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}
	options.Logger = logger()
	client, err := river.NewClient(driver, options)
	if err != nil {
		return nil, err
	}
	return &riverClient{riverDatabase: db, client: client}, nil
}

// stop lets what runs end, and records it.
func (r *riverClient) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return r.client.Stop(ctx)
}

func (r *riverClient) countCompleted(ctx context.Context) (int64, error) {
	return r.count(ctx, "river_job", "state = 'completed'")
}

func (r *riverClient) countRows(ctx context.Context) (int64, error) {
	return r.count(ctx, "river_job", "true")
}

// insert adds n jobs that do nothing, in one call.
func (r *riverClient) insert(ctx context.Context, n int) error {
	params := make([]river.InsertManyParams, n)
	for i := range params {
		params[i].Args = noopArgs{Job: i}
	}
	got, err := r.client.InsertManyFast(ctx, params)
	if err == nil && got != n {
		err = fmt.Errorf("%d of %d jobs inserted", got, n)
	}
	return err
}

// riverRate inserts while it works; as Chronos does, whose executions are made and
// run at once.
func riverRate(c *child) error { return c.river(0) }

// riverStocked works on what was inserted before.
func riverStocked(c *child) error {
	return c.river(int(c.Settings.Sizes.Rate.Seconds() * 25_000))
}

// river measures how many jobs River runs in a second. If stock is more than 0, that many are
// inserted before the measurement, which ends when all have run. Otherwise they are inserted
// meanwhile.
func (c *child) river(stock int) error {
	var ran atomic.Int64
	r, err := c.openRiver(func(noopArgs, time.Time) { ran.Add(1) }, nil)
	if err != nil {
		return err
	}
	defer r.close()
	const batch = 5_000
	for n := 0; n < stock; n += 10 * batch {
		if err := r.insert(c.ctx, min(10*batch, stock-n)); err != nil {
			return err
		}
	}
	return c.measureRiverRate(r, &ran, func(ctx context.Context) error {
		if stock > 0 {
			awaitCount(ctx, &ran, stock)
			return nil
		}
		return keepQueueFilled(ctx, &ran, batch, func(n int) error { return r.insert(c.ctx, n) })
	})
}

// measureRiverRate starts River, and measures how many jobs it runs in a second until feed returns.
func (c *child) measureRiverRate(r *riverClient, ran *atomic.Int64, feed func(context.Context) error) error {
	began, cpuTime := time.Now(), processorTime()
	ctx, cancel := context.WithTimeout(c.ctx, c.Settings.Sizes.Rate)
	defer cancel()
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	if err := feed(ctx); err != nil {
		return err
	}
	if err := r.stop(); err != nil {
		return err
	}
	took := time.Since(began)
	c.addFigure("rate", float64(ran.Load())/took.Seconds(), "/s")
	c.addFigure("cpu", float64((processorTime()-cpuTime).Microseconds())/float64(max(ran.Load(), 1)), "µs/exec")
	c.note("the database's processor time is not in that")
	ended, err := r.countCompleted(c.ctx)
	c.checkCount("rows that completed, for as many starts", c.minusSimulatedLoss(ran.Load()), ended)
	return err
}

// bulkRiver measures how fast River takes many jobs in one call.
func bulkRiver(c *child) error {
	r, err := c.openRiver(nil, nil) // no worker and no periodic jobs
	if err != nil {
		return err
	}
	defer r.close()
	began, n := time.Now(), c.Settings.Sizes.Bulk
	if err := r.insert(c.ctx, n); err != nil {
		return err
	}
	c.addFigure("rate", float64(n)/time.Since(began).Seconds(), "/s")
	rows, err := r.countRows(c.ctx)
	c.checkCount("rows", rows, int64(n))
	return err
}

// putRiver measures single calls that insert a job.
func putRiver(c *child, callers int) error {
	r, err := c.openRiver(nil, nil) // no worker and no periodic jobs
	if err != nil {
		return err
	}
	defer r.close()
	n, err := c.measureCalls(callers, func(ctx context.Context, i int) error {
		_, err := r.client.Insert(ctx, noopArgs{Job: i}, nil)
		return err
	})
	if err != nil {
		return err
	}
	rows, err := r.countRows(c.ctx)
	c.checkCount("rows", rows, n)
	return err
}
