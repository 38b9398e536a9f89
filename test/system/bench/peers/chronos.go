package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// scheduler is Chronos, as a host uses it.
type scheduler struct {
	*chronos.Scheduler
}

// open opens a scheduler with full durability. A new directory has the newest feature level, so the figures
// include the cost of all features.
func (c *child) open(o chronos.Options) (*scheduler, error) {
	o.Logger = logger()
	s, err := chronos.New(o)
	if err != nil {
		return nil, err
	}
	return &scheduler{s}, nil
}

// putAndRun registers h as the handler "noop", puts the jobs, and runs the scheduler until stop is
// called.
func (s *scheduler) putAndRun(h chronos.Handler, jobs []chronos.Job) (stop func() error, err error) {
	if err := s.Handle("noop", h); err != nil {
		return nil, err
	}
	if _, err := s.PutAll(context.Background(), jobs); err != nil {
		return nil, err
	}
	return s.startRun()
}

// startRun starts the scheduler with the jobs and handlers that it has, and waits until it runs.
func (s *scheduler) startRun() (stop func() error, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	for !s.Status().Running {
		select {
		case err := <-done:
			cancel()
			return nil, errors.Join(err, errors.New("the scheduler does not run"))
		case <-time.After(time.Millisecond):
		}
	}
	return stop, nil
}

// countSucceeded counts the executions that succeeded, according to the ledger. Each measurement
// compares that with what its handlers counted.
func (s *scheduler) countSucceeded(ctx context.Context) (int64, error) {
	var n int64
	for j, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return n, err
		}
		for _, err := range s.Executions(ctx, chronos.Query{Job: j.ID, Status: []chronos.Status{chronos.StatusSucceeded}}) {
			if err != nil {
				return n, err
			}
			n++
		}
	}
	return n, nil
}

// awaitEnds waits until some jobs have no unfinished executions, so that each end is committed.
func (s *scheduler) awaitEnds(ctx context.Context, jobs []chronos.Job) error {
	for _, j := range jobs {
		for {
			now, err := s.Get(ctx, j.ID)
			if err != nil {
				return err
			}
			if now.State.Unfinished+now.State.Buffered == 0 {
				break
			}
			if !pause(ctx, 5*time.Millisecond) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// pause waits for a duration. It returns false if the context ended before.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// inAYear returns a time after the end of every measurement.
func inAYear() time.Time { return time.Now().AddDate(1, 0, 0).Truncate(time.Second) }
