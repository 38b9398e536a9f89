package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos"
)

// letter is the payload of all items, about 200 bytes in JSON.
type letter struct {
	To, Subject string
	Number      int
}

func letters(n int) []letter {
	return each(n, func(i int) letter {
		return letter{fmt.Sprintf("user%d@example.com", i), fmt.Sprintf("%140s", "Your order & its invoice"), i}
	})
}

// each returns what of returns for the numbers below n.
func each[T any](n int, of func(i int) T) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = of(i)
	}
	return all
}

// service is a running scheduler with a job for each feature.
type service struct {
	s    *chronos.Scheduler
	stop func() error

	mail, sync, remind, bill, approve, row, digest, batch *chronos.TypedJob[letter]
	parent, steps                                         *chronos.TypedJob[int]
}

const year = 365 * 24 * time.Hour

func options(dir string) chronos.Options {
	return chronos.Options{Dir: dir, Logger: slog.New(slog.DiscardHandler), Retention: chronos.Retention{Count: -1}}
}

func startService(ctx context.Context, dir string) (*service, error) {
	s, err := chronos.New(options(dir))
	if err != nil {
		return nil, err
	}
	v := &service{s: s}
	v.define()
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	v.stop = func() error {
		cancel()
		return errors.Join(<-ended, s.Close())
	}
	return v, nil
}

func (v *service) define() {
	queue := func(id string, fn func(context.Context, chronos.Execution, letter) error) *chronos.TypedJob[letter] {
		return chronos.Define(v.s, chronos.Job{ID: id, Parallel: 200}, fn)
	}
	succeed := func(context.Context, chronos.Execution, letter) error { return nil }
	v.mail = queue("mail", succeed)
	v.remind = queue("remind", succeed)
	v.bill = queue("bill", succeed)
	v.row = queue("row", succeed)
	v.sync = queue("sync", func(_ context.Context, _ chronos.Execution, l letter) error {
		return chronos.Permanent(fmt.Errorf("send to %s: status %d from the provider", l.To, 500+l.Number%5))
	})
	v.approve = queue("approve", func(ctx context.Context, _ chronos.Execution, _ letter) error {
		_, err := chronos.Await[bool](ctx, "approval", year)
		return err
	})
	v.parent = chronos.Queue(v.s, "parent", func(ctx context.Context, children int) error {
		_, err := v.row.AwaitAll(ctx, "rows", letters(children), nil)
		return err
	})
	v.steps = chronos.Queue(v.s, "steps", func(ctx context.Context, steps int) (err error) {
		for i := 0; i < steps && err == nil; i++ {
			_, err = chronos.Step(ctx, fmt.Sprint("step-", i), func(context.Context) (int, error) { return i, nil })
		}
		return err
	})
	send := func(context.Context, []*chronos.Item[letter]) error { return nil }
	v.batch = chronos.BatchQueue(v.s, chronos.Job{ID: "batch", Batch: chronos.Batch{Size: 10}}, send)
	v.digest = chronos.BatchQueue(v.s, chronos.Job{ID: "digest", Batch: chronos.Batch{Size: 100, Wait: 24 * time.Hour, ByGroup: true}}, send)
}

// settle waits until a job has nothing that is due or runs.
func (v *service) settle(ctx context.Context, job string) error {
	for {
		busy := false
		for x, err := range v.s.Executions(ctx, chronos.Query{Job: job, Status: unfinished, Limit: 1}) {
			if err != nil {
				return err
			}
			busy = x.Waiting != chronos.WaitingSignal
		}
		if !busy {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}

var unfinished = []chronos.Status{chronos.StatusPending, chronos.StatusRunning}

// runToEnd runs one item of a workflow, and returns its ID.
func (v *service) runToEnd(ctx context.Context, job *chronos.TypedJob[int], payload int, key string) (string, error) {
	x, err := job.Trigger(ctx, payload, chronos.TriggerRequest{Key: key})
	if err == nil {
		x, err = v.s.Wait(ctx, x.ID)
	}
	if err == nil && x.Status != chronos.StatusSucceeded {
		err = fmt.Errorf("%s is %s: %s", x.ID, x.Status, x.Error)
	}
	return x.ID, err
}
