package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/riverqueue/river"
)

const (
	outboxSlots = 100                    // handlers at once, as in River's examples
	outboxBatch = 1_000                  // rows in a transaction that stocks a backlog
	commitGap   = 100 * time.Millisecond // the mean between two commits
)

// outboxCases lists the benchmarks of enqueuing in a transaction of PostgreSQL, beside River's InsertTx. Both use the
// driver pgx: River directly, as it recommends, and the outbox through database/sql, except for chronos-pgx.
func outboxCases() []bench {
	on := func(name string, measure func(*child, txQueueOptions) error, o txQueueOptions) engine {
		return engine{name: name, needs: needPostgres, run: func(c *child) error { return measure(c, o) }}
	}
	ours := txQueueOptions{open: openOutbox, slots: outboxSlots}
	native := txQueueOptions{open: openOutbox, slots: outboxSlots, usesPgx: true}
	grouped := txQueueOptions{open: openOutbox, slots: outboxSlots, hasGroups: true}
	theirs := txQueueOptions{open: openRiverTx, slots: outboxSlots}
	theirDefaults := txQueueOptions{open: openRiverTx, slots: outboxSlots, keepsDefaults: true}
	asFastAsRiver := goal{figure: "rate", engine: "chronos", higherIsBetter: true, timesPeer: 1, peerPattern: "^river$"}
	return []bench{
		{name: "outbox-call", about: "one item in each transaction, one caller: the call, and whole transactions", mainFigure: "call p50", ratioTo: "river",
			// With its defaults, River notifies least often, which makes its call cheapest.
			engines: []engine{on("chronos", measureTxCalls, ours), on("chronos-pgx", measureTxCalls, native), on("river", measureTxCalls, theirDefaults)},
			goals: []goal{
				{figure: "call p50", engine: "chronos", timesPeer: 1, peerPattern: "^river$"},
				{figure: "call p50", engine: "chronos-pgx", timesPeer: 1, peerPattern: "^river$"},
			}},
		{name: "outbox-start", about: "ten commits a second, at random times: from the call of Commit until the handler starts", mainFigure: "p50", ratioTo: "river",
			engines: []engine{on("chronos", measureTxStarts, ours), on("river", measureTxStarts, theirs), on("river-default", measureTxStarts, theirDefaults)},
			goals:   []goal{{figure: "p50", limit: 10}}}, // ms
		{name: "outbox-backlog", about: "rows that wait in the database, 100 slots: until all empty handlers have run", mainFigure: "rate", ratioTo: "river",
			engines: []engine{
				on("chronos", measureTxBacklog, ours), on("chronos-tenth", measureTxBacklog, ours.withTenth()),
				on("chronos-groups", measureTxBacklog, grouped), on("river", measureTxBacklog, theirs),
			},
			goals: []goal{asFastAsRiver}},
		{name: "outbox-wide", about: "the same with 10,000 slots, the most that River allows", mainFigure: "rate", ratioTo: "river",
			engines: []engine{on("chronos", measureTxBacklog, ours.withMostSlots()), on("river", measureTxBacklog, theirs.withMostSlots())},
			goals:   []goal{asFastAsRiver}},
		{name: "outbox-memory", about: "the most that the relay itself has on the heap, for that backlog and a tenth of it", mainFigure: "relay",
			engines: []engine{on("chronos", measureRelayMemory, ours), on("chronos-tenth", measureRelayMemory, ours.withTenth())},
			// Memory that grows with the rows would be tenfold. The samples of the short run may miss its peak.
			goals: []goal{{figure: "relay", engine: "chronos", timesPeer: 2, peerPattern: "^chronos-tenth$", isMemory: true}}},
	}
}

// txQueue takes items in transactions of PostgreSQL.
type txQueue interface {
	begin(context.Context) (queueTx, error)
	// stock commits many items, as fast as the queue can.
	stock(context.Context, []item) error
	analyze(context.Context) error
	start(context.Context) error
	// finish stops the work, and returns how many successes are recorded.
	finish(context.Context) (int64, error)
	countRows(context.Context) (int64, error)
	close()
}

type queueTx struct {
	enqueue func(item) error
	commit  func() error
}

type txQueueOptions struct {
	open  func(c *child, o txQueueOptions, work func(item)) (txQueue, error)
	slots int

	isTenth       bool // of the backlog
	usesPgx       bool // the outbox gets pgx's own transactions
	hasGroups     bool // each item of the outbox has a customer's group
	keepsDefaults bool // River pauses between fetches
}

func (o txQueueOptions) withTenth() txQueueOptions {
	o.isTenth = true
	return o
}

func (o txQueueOptions) withMostSlots() txQueueOptions {
	o.slots = river.QueueNumWorkersMax
	return o
}

// measureTxCalls measures the call alone, and the transaction around it. Nothing takes the rows meanwhile.
func measureTxCalls(c *child, o txQueueOptions) error {
	q, err := o.open(c, o, func(item) {})
	if err != nil {
		return err
	}
	defer q.close()
	var calls []time.Duration
	count, err := c.measureCalls(1, func(ctx context.Context, n int) error {
		it := newItem(n, everydayPayload)
		tx, err := q.begin(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		err = tx.enqueue(it)
		calls = append(calls, time.Since(began))
		return errors.Join(err, tx.commit())
	})
	c.addPercentiles("call ", calls, 0.5, 0.99)
	rows, countErr := q.countRows(c.ctx)
	c.checkCount("rows", rows, count)
	return errors.Join(err, countErr)
}

// measureTxStarts leaves random gaps between the commits, so that they cannot fall into step with a poll.
func measureTxStarts(c *child, o txQueueOptions) error {
	count := c.Settings.Sizes.Commits
	committed, started := make([]time.Time, count), make([]time.Time, count)
	var ran atomic.Int64
	q, err := o.open(c, o, func(it item) {
		started[it.N] = time.Now()
		ran.Add(1)
	})
	if err != nil {
		return err
	}
	defer q.close()
	if err := q.start(c.ctx); err != nil {
		return err
	}
	pause(c.ctx, c.Settings.Sizes.Warm)
	for n := range count {
		pause(c.ctx, time.Duration(rand.ExpFloat64()*float64(commitGap)))
		tx, err := q.begin(c.ctx)
		if err != nil {
			return err
		}
		err = tx.enqueue(newItem(n, everydayPayload))
		committed[n] = time.Now()
		if err := errors.Join(err, tx.commit()); err != nil {
			return err
		}
	}
	c.awaitHandlers(&ran, count)
	err = c.finishTxQueue(q, &ran, count)
	delays := make([]time.Duration, count)
	for n := range delays {
		delays[n] = started[n].Sub(committed[n])
	}
	c.addPercentiles("", delays, 0.5, 0.9, 0.99)
	return err
}

// measureTxBacklog adds the memory of the whole process. That of Chronos has the items and their history, which River
// leaves to PostgreSQL.
func measureTxBacklog(c *child, o txQueueOptions) error {
	return c.drainTxBacklog(o, func(count int) (end func()) {
		memory := watchMemory()
		began := time.Now()
		return func() {
			c.addFigure("rate", float64(count)/time.Since(began).Seconds(), "/s")
			c.addMemory(memory.end())
		}
	})
}

// drainTxBacklog stocks a queue, calls watch, starts the work, and calls watch's result when all handlers have run.
func (c *child) drainTxBacklog(o txQueueOptions, watch func(count int) (end func())) error {
	count := c.Settings.Sizes.Backlog
	if o.isTenth {
		count /= 10
	}
	var ran atomic.Int64
	q, err := o.open(c, o, func(item) { ran.Add(1) })
	if err != nil {
		return err
	}
	defer q.close()
	for first := 0; first < count; first += outboxBatch {
		items := make([]item, min(outboxBatch, count-first))
		for i := range items {
			items[i] = newItem(first+i, everydayPayload)
		}
		if err := q.stock(c.ctx, items); err != nil {
			return err
		}
	}
	if err := q.analyze(c.ctx); err != nil { // as PostgreSQL does by itself while a real backlog grows
		return err
	}
	memoryAtRest()
	end := watch(count)
	if err := q.start(c.ctx); err != nil {
		return err
	}
	c.awaitHandlers(&ran, count)
	end()
	return c.finishTxQueue(q, &ran, count)
}

// awaitHandlers gives up in the end, so that a lost item leads to a wrong count.
func (c *child) awaitHandlers(ran *atomic.Int64, count int) {
	ctx, cancel := context.WithTimeout(c.ctx, 30*time.Minute)
	defer cancel()
	awaitCount(ctx, ran, count)
}

func (c *child) finishTxQueue(q txQueue, ran *atomic.Int64, count int) error {
	recorded, err := q.finish(c.ctx)
	c.checkCount("handlers that ran", c.minusSimulatedLoss(ran.Load()), int64(count))
	c.checkCount("successes that are recorded", recorded, int64(count))
	return err
}
