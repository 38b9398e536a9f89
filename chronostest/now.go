package chronostest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
)

// RunNow runs a job's handler once, in a scheduler of its own, and returns the result. It needs
// no bubble, so the handler may use real sockets and databases. Inside a bubble, it uses virtual
// time.
//
// The handler gets job.Payload. As in production, Job.Timeout ends its context, and a panic is a
// failure with its stack in Attempts[0].Stack. There is only one attempt, whatever Job.Retry
// says. After Sleep, or RetryAfter without an error, the status is StatusPending, and ReadyAt is the time
// of the next attempt. Schedule and Placement have no effect.
//
// No signal comes, so the attempt also ends at a chronos.Await, with Waiting set to WaitingSignal and the timeout, if any, in
// ReadyAt. TypedJob.AwaitAll returns an error, because the children's job belongs to another scheduler. Test both with a [Kit].
//
// ID and Handler may be empty. If handler is nil, the job must have a Webhook, which is sent. A
// handler that fails does not fail the test; a job that Put would refuse does.
func RunNow(tb testing.TB, job chronos.Job, handler chronos.Handler) chronos.Execution {
	tb.Helper()
	x, err := runNow(job, handler)
	if err != nil {
		tb.Fatalf("chronostest: RunNow: %v", err)
	}
	return x
}

// runNow starts a scheduler in memory, runs one attempt of the job in it, and closes it.
func runNow(job chronos.Job, handler chronos.Handler) (x chronos.Execution, err error) {
	job.Schedule = chronos.Schedule{}
	job.Retry = chronos.Retry{}
	job.Version = 0
	job.Placement = chronos.Placement{}
	if job.ID == "" {
		job.ID = "job"
	}
	if job.Handler == "" && job.Webhook == nil {
		job.Handler = "handler"
	}
	options := chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)}
	testhook.Of(&options).Process = new(testhook.Process)
	s, err := chronos.New(options)
	if err != nil {
		return x, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ran := make(chan error, 1)
	go func() { ran <- s.Run(ctx) }()
	defer func() {
		cancel()
		if e := <-ran; err == nil && e != nil {
			err = e
		}
		if e := s.Close(); err == nil {
			err = e
		}
	}()
	if job.Webhook == nil {
		if handler == nil {
			return x, fmt.Errorf("job %q has no Webhook, and the handler is nil: pass the one that it names", job.ID)
		}
		if err := s.Handle(job.Handler, handler); err != nil {
			return x, err
		}
	}
	if _, err := s.Put(ctx, job); err != nil {
		return x, err
	}
	return runFirstAttempt(ctx, s, job.ID)
}

// runFirstAttempt triggers a job and waits until its first attempt is over.
func runFirstAttempt(ctx context.Context, s *chronos.Scheduler, job string) (chronos.Execution, error) {
	events := s.Events(ctx)
	x, err := s.Trigger(ctx, job, chronos.TriggerRequest{})
	if err != nil {
		return x, err
	}
	for e := range events {
		if e.Execution == nil || e.Execution.ID != x.ID {
			continue
		}
		if e.Kind == chronos.EventExecutionEnded || e.Kind == chronos.EventExecutionRetrying {
			return s.Execution(ctx, x.ID)
		}
	}
	return x, chronos.ErrClosed
}

// RunNow triggers a job of the kit, lets time pass until that execution has ended, including its
// retries, sleeps and children, and returns it. A nil payload is the job's own. The job's policies apply, so the
// Status may be StatusSkipped. Other jobs run meanwhile. [Kit.AdvanceToEnd] says what becomes of a wait for a signal.
func (k *Kit) RunNow(job string, payload []byte) chronos.Execution {
	k.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	x, err := k.Scheduler().Trigger(ctx, job, chronos.TriggerRequest{Payload: payload})
	if err != nil {
		k.fatalJob("RunNow: triggering", job, err)
	}
	return k.awaitEnd(x.ID)
}
