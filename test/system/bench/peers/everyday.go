package main

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/hibiken/asynq"
	"github.com/riverqueue/river"
)

// The everyday queue is that of a small service: few workers, and short handlers.
const (
	everydayLimit   = 20  // handlers at once, on each node
	everydayPayload = 200 // bytes
	everydayBatch   = 100 // items in a call that stocks the queue
	everydayWork    = 10 * time.Millisecond
	everydayRetry   = time.Second
)

// workload is a variant of the everyday queue.
type workload struct {
	nodes   int           // River and asynq have one process, with the slots of all nodes
	work    time.Duration // mean time of a handler
	failing int           // percent of the items whose first attempt fails
	payload int           // bytes; 0 means everydayPayload
	scale   int           // multiplies -items, so that a fast variant lasts as long as the others
}

func (w workload) slots() int { return w.nodes * everydayLimit }

// everydayCases lists the benchmarks of a queue with a small limit. Its rate depends on how soon a free slot is
// filled again, which the cases with thousands of slots do not show.
func everydayCases() []bench {
	timesRiver := func(times float64) goal {
		return goal{figure: "rate", higherIsBetter: true, timesPeer: times, peerPattern: "^river$"}
	}
	return []bench{
		everydayCase("everyday", "a queue with 20 slots, handlers of 5 to 15 ms, payloads of 200 bytes",
			workload{nodes: 1, work: everydayWork, scale: 1}, goal{figure: "busy", higherIsBetter: true, limit: 95}),
		everydayCase("everyday-tenth", "a tenth of the items fail once, and are retried after a second",
			workload{nodes: 1, work: everydayWork, failing: 10, scale: 1}, timesRiver(1.1)),
		everydayCase("everyday-half", "half of the items fail once",
			workload{nodes: 1, work: everydayWork, failing: 50, scale: 1}, timesRiver(1.1)),
		everydayCase("everyday-noop", "20 slots, empty handlers",
			workload{nodes: 1, scale: 4}, timesRiver(2)),
		everydayCase("everyday-three", "three nodes with 20 slots each; River and asynq with 60 workers",
			workload{nodes: 3, work: everydayWork, scale: 2}, timesRiver(1), goal{figure: "rate", higherIsBetter: true, timesPeer: 1, peerPattern: "^asynq$"}),
	}
}

func everydayCase(name, about string, w workload, goals ...goal) bench {
	withDrain := func(run func(*child, *drain) error) func(*child) error {
		return func(c *child) error { return run(c, newDrain(w, w.scale*c.Settings.Sizes.Items)) }
	}
	engines := []engine{
		{name: "chronos", run: withDrain(everydayChronos)},
		{name: "river", needs: needPostgres, run: withDrain(everydayRiver)},
		{name: "asynq", needs: needRedis, run: withDrain(everydayAsynq)},
	}
	if w.nodes == 1 { // machines cannot share SQLite
		engines = append(engines, engine{name: "river-sqlite", run: withDrain(everydaySQLite)})
	}
	return bench{name: name, about: about, mainFigure: "rate", ratioTo: "river", goals: goals, engines: engines}
}

// item is the payload for all engines.
type item struct {
	N    int
	Text string
}

func (item) Kind() string { return "item" }

// newItem returns an item with size bytes of random hexadecimal digits.
func newItem(n, size int) item {
	random := make([]byte, size/2)
	_, _ = cryptorand.Read(random) // never fails
	return item{N: n, Text: hex.EncodeToString(random)}
}

// drain is the handler of a stocked queue, and measures how an engine empties it.
type drain struct {
	workload
	items   []item
	emptied chan struct{} // closed when all items have succeeded

	mu       sync.Mutex
	running  []int // handlers on each node
	peak     int   // the most that ran on one node
	now      progress
	from, to progress // the part that is measured
}

// progress is what the handlers have done until a moment.
type progress struct {
	at        time.Time
	succeeded int
	busy      time.Duration // of all handlers together
}

func newDrain(w workload, items int) *drain {
	d := &drain{workload: w, emptied: make(chan struct{}), running: make([]int, w.nodes)}
	for n := range items {
		d.items = append(d.items, newItem(n, cmp.Or(w.payload, everydayPayload)))
	}
	return d
}

// handle runs an attempt, of which the first has the number 1.
func (d *drain) handle(node int, it item, attempt int) error {
	d.enter(node)
	if d.work > 0 {
		time.Sleep(d.work/2 + rand.N(d.work))
	}
	var err error
	if attempt == 1 && it.N*37%100 < d.failing { // 37 spreads the failures over each hundred items
		err = errors.New("the first attempt fails")
	}
	d.leave(node, err)
	return err
}

func (d *drain) enter(node int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advance()
	d.running[node]++
	d.peak = max(d.peak, d.running[node])
}

func (d *drain) leave(node int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advance()
	d.running[node]--
	if err != nil {
		return
	}
	d.now.succeeded++
	switch d.now.succeeded {
	case 1: // the time that an engine takes to start does not count
		d.from = d.now
	case len(d.items) * 9 / 10: // nor does the tail, in which there is too little work for the slots
		d.to = d.now
	case len(d.items):
		close(d.emptied)
	}
}

// advance adds the time for which handlers have run since the last call.
func (d *drain) advance() {
	at := time.Now()
	for _, handlers := range d.running {
		d.now.busy += at.Sub(d.now.at) * time.Duration(handlers)
	}
	d.now.at = at
}

// await waits for all items, so that they can be counted. It gives up in the end, because an engine may lose one.
func (d *drain) await(ctx context.Context) {
	select {
	case <-d.emptied:
	case <-ctx.Done():
	case <-time.After(time.Minute + time.Duration(len(d.items))*10*time.Millisecond):
	}
}

// reportDrain adds the figures and counts of an engine that has stopped, and has recorded some successes. It fails
// if more than limit handlers ran at once on a node, because that would buy a higher rate.
func (c *child) reportDrain(d *drain, limit int, recorded int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.peak > limit {
		return fmt.Errorf("%d handlers ran at once, with a limit of %d", d.peak, limit)
	}
	c.checkCount("items that succeeded", c.minusSimulatedLoss(int64(d.now.succeeded)), int64(len(d.items)))
	c.checkCount("successes that are recorded", recorded, int64(len(d.items)))
	took := d.to.at.Sub(d.from.at).Seconds()
	if took <= 0 {
		return fmt.Errorf("%d of %d items succeeded, too few to measure", d.now.succeeded, len(d.items))
	}
	c.addFigure("rate", float64(d.to.succeeded-d.from.succeeded)/took, "/s")
	if d.work > 0 {
		c.addFigure("busy", 100*(d.to.busy-d.from.busy).Seconds()/took/float64(d.slots()), "%")
	}
	c.note("measured for %.1f s; at most %d of %d handlers at once", took, d.peak, limit)
	return nil
}

func everydayChronos(c *child, d *drain) error {
	nodes, err := c.openNodes(d.nodes)
	if err != nil {
		return err
	}
	job := chronos.Job{ID: "item", Parallel: everydayLimit, Retry: chronos.Retry{MaxAttempts: 5}, Retention: keepAllRecords}
	var queue *chronos.TypedJob[item]
	for i, s := range nodes {
		defer s.Close()
		queue = chronos.Define(s.Scheduler, job, func(_ context.Context, x chronos.Execution, it item) error {
			if err := d.handle(i, it, x.Attempt); err != nil {
				return chronos.RetryAfter(everydayRetry, err)
			}
			return nil
		})
	}
	for batch := range slices.Chunk(d.items, everydayBatch) {
		if _, err := queue.TriggerAll(c.ctx, batch, nil); err != nil {
			return err
		}
	}
	if err := runUntilEmpty(c.ctx, nodes, d); err != nil {
		return err
	}
	if err := nodes[0].Sync(c.ctx); err != nil { // a follower may lack the last results
		return err
	}
	recorded, err := nodes[0].countSucceeded(c.ctx)
	return errors.Join(err, c.reportDrain(d, everydayLimit, recorded))
}

// runUntilEmpty starts all nodes at once, because the slots of a late one would count as idle.
func runUntilEmpty(ctx context.Context, nodes []*scheduler, d *drain) error {
	ctx, cancel := context.WithCancel(ctx)
	errs := make([]error, len(nodes))
	var running sync.WaitGroup
	for i, s := range nodes {
		running.Go(func() {
			errs[i] = s.Run(ctx)
			cancel() // a node that fails ends the measurement
		})
	}
	d.await(ctx)
	cancel()
	running.Wait()
	return errors.Join(errs...)
}

type itemWorker struct {
	river.WorkerDefaults[item]
	drain *drain
}

func (w *itemWorker) Work(_ context.Context, job *river.Job[item]) error {
	return w.drain.handle(0, job.Args, job.Attempt)
}

func (*itemWorker) NextRetry(*river.Job[item]) time.Time { return time.Now().Add(everydayRetry) }

func everydayRiver(c *child, d *drain) error { return c.drainRiver(d, c.openRiverWith) }

func everydaySQLite(c *child, d *drain) error { return c.drainRiver(d, c.openRiverOnSQLite) }

func (c *child) drainRiver(d *drain, open func(*river.Config) (*riverClient, error)) error {
	r, err := open(riverConfig(&itemWorker{drain: d}, d.slots()))
	if err != nil {
		return err
	}
	defer r.close()
	params := make([]river.InsertManyParams, len(d.items))
	for i, it := range d.items {
		params[i].Args = it
	}
	for batch := range slices.Chunk(params, everydayBatch) {
		if _, err := r.client.InsertManyFast(c.ctx, batch); err != nil {
			return err
		}
	}
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	d.await(c.ctx)
	if err := r.stop(); err != nil {
		return err
	}
	recorded, err := r.countCompleted(c.ctx)
	return errors.Join(err, c.reportDrain(d, d.slots(), recorded))
}

func everydayAsynq(c *child, d *drain) error {
	q, err := c.openAsynqWith(asynq.Config{
		Concurrency:    d.slots(),
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return everydayRetry },
	})
	if err != nil {
		return err
	}
	defer q.close()
	for _, it := range d.items {
		if err := q.enqueueJSON(it.Kind(), it); err != nil {
			return err
		}
	}
	if err := q.start(func(ctx context.Context, task *asynq.Task) error {
		var it item
		if err := json.Unmarshal(task.Payload(), &it); err != nil {
			return err
		}
		retries, _ := asynq.GetRetryCount(ctx) // a handler's context always has it
		return d.handle(0, it, retries+1)
	}); err != nil {
		return err
	}
	d.await(c.ctx)
	q.server.Shutdown()
	info, err := q.inspector.GetQueueInfo(q.name)
	if err != nil {
		return err
	}
	return c.reportDrain(d, d.slots(), int64(info.Completed))
}
