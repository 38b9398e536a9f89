package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/outbox"
)

const (
	outboxTable = "chronos_outbox"
	outboxJob   = "item"
)

// outboxQueue is an outbox, and a scheduler on a directory.
type outboxQueue struct {
	*database
	options txQueueOptions
	sql     *sql.DB
	box     *outbox.Outbox
	items   *outbox.TypedJob[item]
	s       *scheduler
	stop    func() error
}

func openOutbox(c *child, o txQueueOptions, work func(item)) (_ txQueue, err error) {
	db, err := c.openDatabase()
	if err != nil {
		return nil, err
	}
	q := &outboxQueue{database: db, options: o, sql: stdlib.OpenDB(*db.pool.Config().ConnConfig)}
	defer func() {
		if err != nil {
			q.close()
		}
	}()
	q.box, err = outbox.New(c.ctx, q.sql, outbox.Options{Dialect: outbox.PostgreSQL, Table: db.schema + "." + outboxTable, Logger: logger()})
	if err != nil {
		return nil, err
	}
	q.items = outbox.For[item](q.box, outboxJob)
	if q.s, err = c.open(chronos.Options{Dir: c.path("data")}); err != nil {
		return nil, err
	}
	chronos.Define(q.s.Scheduler, chronos.Job{ID: outboxJob, Parallel: o.slots}, func(_ context.Context, _ chronos.Execution, it item) error {
		work(it)
		return nil
	})
	return q, nil
}

// pgxTx is the adapter of examples/outbox.
type pgxTx struct{ pgx.Tx }

func (tx pgxTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	tag, err := tx.Exec(ctx, query, args...)
	return driver.RowsAffected(tag.RowsAffected()), err
}

func (q *outboxQueue) begin(ctx context.Context) (queueTx, error) {
	if q.options.usesPgx {
		tx, err := q.pool.Begin(ctx)
		return queueTx{enqueue: q.enqueueIn(ctx, pgxTx{tx}), commit: func() error { return tx.Commit(ctx) }}, err
	}
	tx, err := q.sql.BeginTx(ctx, nil)
	return queueTx{enqueue: q.enqueueIn(ctx, tx), commit: tx.Commit}, err
}

func (q *outboxQueue) enqueueIn(ctx context.Context, tx outbox.Tx) func(item) error {
	return func(it item) error {
		var req chronos.TriggerRequest
		if q.options.hasGroups {
			req.Group = fmt.Sprint("customer/", it.N%mailCustomers)
		}
		return q.items.Trigger(ctx, tx, it, req)
	}
}

func (q *outboxQueue) stock(ctx context.Context, items []item) error {
	tx, err := q.begin(ctx)
	if err != nil {
		return err
	}
	for i := 0; i < len(items) && err == nil; i++ {
		err = tx.enqueue(items[i])
	}
	return errors.Join(err, tx.commit())
}

func (q *outboxQueue) analyze(ctx context.Context) error { return q.analyzeTable(ctx, outboxTable) }

func (q *outboxQueue) start(ctx context.Context) error {
	stopScheduler, err := q.s.startRun()
	if err != nil {
		return err
	}
	ctx, stopRelay := context.WithCancel(ctx)
	relayed := make(chan error, 1)
	go func() { relayed <- q.box.Run(ctx, q.s.Scheduler) }()
	q.stop = func() error {
		stopRelay()
		return errors.Join(<-relayed, stopScheduler())
	}
	return nil
}

func (q *outboxQueue) finish(ctx context.Context) (int64, error) {
	if err := q.stop(); err != nil {
		return 0, err
	}
	return q.s.countSucceeded(ctx)
}

func (q *outboxQueue) countRows(ctx context.Context) (int64, error) {
	return q.count(ctx, outboxTable, "true")
}

// close ignores errors, because the data is of no further use.
func (q *outboxQueue) close() {
	if q.s != nil {
		_ = q.s.Close()
	}
	_ = q.sql.Close()
	q.database.close()
}
