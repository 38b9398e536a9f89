package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
)

// riverTxQueue is River on PostgreSQL, with pgx's transactions.
type riverTxQueue struct {
	*riverClient
	db *database
}

func openRiverTx(c *child, o txQueueOptions, work func(item)) (txQueue, error) {
	db, err := c.openDatabase()
	if err != nil {
		return nil, err
	}
	worker := river.WorkFunc(func(_ context.Context, job *river.Job[item]) error {
		work(job.Args)
		return nil
	})
	options := riverConfig(worker, o.slots)
	if o.keepsDefaults {
		options = riverDefaults(worker, o.slots)
	}
	options.Schema = db.schema
	r, err := newRiver(c.ctx, db, riverpgxv5.New(db.pool), options)
	if err != nil {
		return nil, err
	}
	return &riverTxQueue{riverClient: r, db: db}, nil
}

func (q *riverTxQueue) begin(ctx context.Context) (queueTx, error) {
	client := q.client.(*river.Client[pgx.Tx])
	tx, err := q.db.pool.Begin(ctx)
	enqueue := func(it item) error {
		_, err := client.InsertTx(ctx, tx, it, nil)
		return err
	}
	return queueTx{enqueue: enqueue, commit: func() error { return tx.Commit(ctx) }}, err
}

func (q *riverTxQueue) stock(ctx context.Context, items []item) error {
	params := make([]river.InsertManyParams, len(items))
	for i, it := range items {
		params[i].Args = it
	}
	_, err := q.client.InsertManyFast(ctx, params)
	return err
}

func (q *riverTxQueue) analyze(ctx context.Context) error { return q.db.analyzeTable(ctx, "river_job") }

func (q *riverTxQueue) start(ctx context.Context) error { return q.client.Start(ctx) }

func (q *riverTxQueue) finish(ctx context.Context) (int64, error) {
	if err := q.stop(); err != nil {
		return 0, err
	}
	return q.countCompleted(ctx)
}
