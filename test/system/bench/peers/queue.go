package main

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/riverqueue/river"

	"github.com/chronos-go/chronos"
)

const (
	queueBatch   = 5_000 // items in one call
	queueWorkers = 1_000
)

// queueCase is the benchmark of a queue that stays busy. Both engines get the same payloads in the same batches.
func queueCase() bench {
	return bench{
		name: "queue", about: "a queue with payloads and empty handlers, filled in batches while it runs", mainFigure: "rate", ratioTo: "river",
		engines: []engine{{name: "chronos", run: queueChronos}, {name: "river", needs: needPostgres, run: queueRiver}},
		goals:   []goal{{figure: "rate", higherIsBetter: true, timesPeer: 2, peerPattern: "^river$"}},
	}
}

type receipt struct{ To, Text string }

func (receipt) Kind() string { return "receipt" }

func receipts(first, n int) []receipt {
	batch := make([]receipt, n)
	for i := range batch {
		number := strconv.Itoa(first + i)
		batch[i] = receipt{To: number + "@example.com", Text: "Thank you for your order " + number}
	}
	return batch
}

func queueChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	counter := &execCounter{loseEvery: int64(c.Settings.Lose)}
	job := chronos.Job{ID: "mail", Parallel: queueWorkers, Retry: chronos.Retry{MaxAttempts: 20}, Timeout: 30 * time.Minute}
	queue := chronos.Define(s.Scheduler, job, func(context.Context, chronos.Execution, receipt) error {
		counter.count()
		return nil
	})
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	feed := func(ctx context.Context) error {
		return keepQueueFilled(ctx, &counter.ran, queueBatch, func(n int) error {
			// A canceled call could store items that are not counted.
			_, err := queue.TriggerAll(c.ctx, receipts(int(counter.created.Add(int64(n)))-n, n), nil)
			return err
		})
	}
	err = c.measureRate(counter, feed, func() error { return s.awaitEnds(c.ctx, []chronos.Job{job}) })
	c.checkCount("items that ran", counter.reportedRuns(), counter.created.Load())
	return errors.Join(err, stop())
}

func queueRiver(c *child) error {
	var ran atomic.Int64
	worker := river.WorkFunc(func(context.Context, *river.Job[receipt]) error {
		ran.Add(1)
		return nil
	})
	r, err := c.openRiverWith(riverConfig(worker, river.QueueNumWorkersMax))
	if err != nil {
		return err
	}
	defer r.close()
	var stored int
	return c.measureRiverRate(r, &ran, func(ctx context.Context) error {
		return keepQueueFilled(ctx, &ran, queueBatch, func(n int) error {
			params := make([]river.InsertManyParams, n)
			for i, one := range receipts(stored, n) {
				params[i].Args = one
			}
			stored += n
			_, err := r.client.InsertManyFast(c.ctx, params)
			return err
		})
	})
}
