package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// asynqQueue is asynq with a queue of its own. Its tasks are kept for a day after
// they ended, as a ledger keeps them.
type asynqQueue struct {
	name      string
	client    *asynq.Client
	server    *asynq.Server
	inspector *asynq.Inspector
}

// openAsynq connects to Redis, and prepares a queue of asynq that only this process uses.
func (c *child) openAsynq() (*asynqQueue, error) {
	return c.openAsynqWith(asynq.Config{Concurrency: 256})
}

// openAsynqWith is openAsynq for any limit and delay of retries.
func (c *child) openAsynqWith(config asynq.Config) (*asynqQueue, error) {
	to := asynq.RedisClientOpt{Addr: c.Settings.Redis, PoolSize: 64}
	plain := redis.NewClient(&redis.Options{Addr: c.Settings.Redis})
	defer plain.Close()
	info, err := plain.Info(c.ctx, "server").Result()
	if err != nil {
		return nil, err
	}
	var version string
	for _, f := range fields(info, "redis_version") {
		version = f
	}
	kept := "?"
	if v, err := plain.ConfigGet(c.ctx, "append*").Result(); err == nil {
		kept = fmt.Sprintf("appendonly=%s, appendfsync=%s", v["appendonly"], v["appendfsync"])
	}
	c.note("Redis %s, %s", version, kept)
	q := &asynqQueue{name: fmt.Sprintf("chronos_bench_%d", os.Getpid())}
	q.client, q.inspector = asynq.NewClient(to), asynq.NewInspector(to)
	config.Queues = map[string]int{q.name: 1}
	config.LogLevel = asynq.WarnLevel
	config.TaskCheckInterval = 10 * time.Millisecond
	config.DelayedTaskCheckInterval = 100 * time.Millisecond
	q.server = asynq.NewServer(to, config)
	return q, nil
}

func (q *asynqQueue) start(h asynq.HandlerFunc) error { return q.server.Start(h) }

// close leaves nothing in Redis.
func (q *asynqQueue) close() {
	q.server.Shutdown()
	_ = q.inspector.DeleteQueue(q.name, true) // it may never have been made
	_ = q.inspector.Close()
	_ = q.client.Close()
}

// enqueue adds one task that does nothing. It runs at a time, or at once if that is zero.
func (q *asynqQueue) enqueue(i int, at time.Time) error {
	if at.IsZero() {
		return q.enqueueJSON("noop", noopArgs{Job: i})
	}
	return q.enqueueJSON("noop", noopArgs{Job: i, Due: at.Unix()}, asynq.ProcessAt(at))
}

func (q *asynqQueue) enqueueJSON(kind string, args any, options ...asynq.Option) error {
	payload, err := json.Marshal(args)
	if err != nil {
		return err
	}
	options = append(options, asynq.Queue(q.name), asynq.Retention(24*time.Hour))
	_, err = q.client.Enqueue(asynq.NewTask(kind, payload), options...)
	return err
}

// enqueueMany adds many tasks, from 64 callers at once, because asynq has no call that adds
// several.
func (q *asynqQueue) enqueueMany(n int, at time.Time) error {
	const callers = 64
	errs := make([]error, callers)
	var working sync.WaitGroup
	for c := range callers {
		working.Go(func() {
			for i := c; i < n && errs[c] == nil; i += callers {
				errs[c] = q.enqueue(i, at)
			}
		})
	}
	working.Wait()
	return errors.Join(errs...)
}

func asynqRate(c *child) error { return c.asynq(0) }

// asynqStocked works on what was enqueued before.
func asynqStocked(c *child) error { return c.asynq(int(c.Settings.Sizes.Rate.Seconds() * 16_000)) }

// asynq measures how many tasks asynq runs in a second. If stock is more than 0, that many are
// enqueued before the measurement, which ends when all have run. Otherwise they are enqueued
// meanwhile.
func (c *child) asynq(stock int) error {
	q, err := c.openAsynq()
	if err != nil {
		return err
	}
	defer q.close()
	if err := q.enqueueMany(stock, time.Time{}); err != nil {
		return err
	}
	var ran atomic.Int64
	began, cpuTime := time.Now(), processorTime()
	if err := q.start(func(context.Context, *asynq.Task) error {
		ran.Add(1)
		return nil
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.Settings.Sizes.Rate)
	defer cancel()
	if stock > 0 {
		awaitCount(ctx, &ran, stock)
	} else if err := keepQueueFilled(ctx, &ran, 2_000, func(n int) error { return q.enqueueMany(n, time.Time{}) }); err != nil {
		return err
	}
	q.server.Shutdown() // what runs ends
	took := time.Since(began)
	c.addFigure("rate", float64(ran.Load())/took.Seconds(), "/s")
	c.addFigure("cpu", float64((processorTime()-cpuTime).Microseconds())/float64(max(ran.Load(), 1)), "µs/exec")
	c.note("Redis' processor time is not in that")
	info, err := q.inspector.GetQueueInfo(q.name)
	if err != nil {
		return err
	}
	c.checkCount("tasks that completed, for as many starts", c.minusSimulatedLoss(ran.Load()), int64(info.Completed))
	return nil
}

// bulkAsynq measures how fast asynq takes many tasks.
func bulkAsynq(c *child) error {
	q, err := c.openAsynq()
	if err != nil {
		return err
	}
	defer q.close()
	began, n := time.Now(), c.Settings.Sizes.Bulk
	if err := q.enqueueMany(n, time.Time{}); err != nil {
		return err
	}
	c.addFigure("rate", float64(n)/time.Since(began).Seconds(), "/s")
	return c.checkPending(q, int64(n))
}

// putAsynq measures single calls that enqueue a task.
func putAsynq(c *child, callers int) error {
	q, err := c.openAsynq()
	if err != nil {
		return err
	}
	defer q.close()
	n, err := c.measureCalls(callers, func(_ context.Context, i int) error { return q.enqueue(i, time.Time{}) })
	if err != nil {
		return err
	}
	return c.checkPending(q, n)
}

func (c *child) checkPending(q *asynqQueue, want int64) error {
	info, err := q.inspector.GetQueueInfo(q.name)
	if err == nil {
		c.checkCount("tasks", int64(info.Pending), want)
	}
	return err
}
