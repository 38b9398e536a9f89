//go:build campaign

// Package field has services and incidents that are modeled on open-source projects and public reports, and written
// without knowledge of the rules of the health check. A source gives the shape of a situation. Loads, durations, failure
// rates and the options that it does not state are estimates, scaled down for a test. The division into healthy services
// and incidents is model-labelled.
package field

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

const (
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
	day    = 24 * hour
)

// A situation is a healthy service or an incident. It begins on a Saturday at midnight, UTC.
type situation struct {
	name, source string
	job          string           // of an incident: the job in trouble, "" for the whole scheduler
	lasts        time.Duration    // at the end of an incident, the operator should know of it
	stage        func(s *service) // returns at once

	// Only the incidents of the third set have these.
	begins   time.Duration // when the first work is harmed
	mustPage bool          // it stops a job entirely, or makes at least a fifth of a job's work fail
}

// A service is a running scheduler with the world around it.
type service struct {
	*troubles.Service
	// mend ends the outside cause of an incident. It does not redrive, dismiss or cancel anything.
	mend func()
	// isDown says that the process is away, so that nobody could ask it about its health.
	isDown atomic.Bool
	// isInOutage picks the attempts that fail, whatever the situation's handler does. Set it before the jobs are defined.
	isInOutage func(chronos.Execution) bool

	cause, life context.Context // end with mend, and with the play
	actors      sync.WaitGroup
}

// play stages a situation, calls then, and ends the situation's goroutines. It returns the log's warnings of traps.
func play(t *testing.T, one situation, then func(*service)) (traps []string) {
	t.Helper()
	var log rig.SafeBuffer
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	troubles.Play(t, chronos.Options{Logger: logger}, func(base *troubles.Service) {
		life, end := context.WithCancel(base.Ctx)
		cause, mend := context.WithCancel(base.Ctx)
		s := &service{Service: base, mend: mend, cause: cause, life: life, isInOutage: func(chronos.Execution) bool { return false }}
		defer mend()
		defer s.actors.Wait()
		defer end()
		one.stage(s)
		then(s)
	})
	return troubles.TrapsIn(log.String())
}

// define puts a job with the defaults of chronos.Define.
func (s *service) define(job chronos.Job, handler chronos.Handler) {
	job.Handler = job.ID
	if job.Overlap == "" && job.TriggerOverlap == "" {
		job.TriggerOverlap = chronos.OverlapQueue
	}
	s.Must(s.Handle(job.ID, s.unlessInOutage(handler)))
	s.MustPut(job)
}

func (s *service) unlessInOutage(handler chronos.Handler) chronos.Handler {
	return when(s.isInOutage, fails("connection refused"), handler)
}

// cron defines a scheduled job with default options.
func (s *service) cron(id, schedule string, handler chronos.Handler) {
	s.define(chronos.Job{ID: id, Schedule: chronos.Cron(schedule)}, handler)
}

// perCustomer defines a job with a schedule for each of the customers 0 to n-1.
func (s *service) perCustomer(job chronos.Job, n int, schedule string, handler chronos.Handler) {
	typed := chronos.Define(s.Scheduler, job, func(ctx context.Context, x chronos.Execution, _ int) error {
		return s.unlessInOutage(handler)(ctx, x)
	})
	for i := range n {
		_, err := typed.Schedule(s.Ctx, customer(i), chronos.Cron(schedule), i)
		s.Must(err)
	}
}

// backoff approximates the polynomial delays of Sidekiq and Active Job.
func backoff(attempts int) chronos.Retry {
	return chronos.Retry{MaxAttempts: attempts, Initial: 15 * second, Max: 12 * hour, NoJitter: true}
}

func elapsed() time.Duration { return time.Since(rig.Epoch) }
func customer(n int) string  { return "customer/" + strconv.Itoa(n) }

// number returns the number that add has given to an item.
func number(x chronos.Execution) int {
	n, _ := strconv.Atoi(string(x.Payload))
	return n
}

// dice returns a number in [0, 1) that depends only on the seed, and not on the order of goroutines.
func dice(seed ...any) float64 {
	sum := sha256.Sum256(fmt.Appendln(nil, seed...))
	return float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
}

func spread(least, most time.Duration, seed ...any) time.Duration {
	return least + time.Duration(dice(seed...)*float64(most-least))
}

// wait lets time pass, and reports whether the play goes on.
func (s *service) wait(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-s.life.Done():
	}
	return s.life.Err() == nil
}

// at acts once, after d.
func (s *service) at(d time.Duration, act func()) {
	s.actors.Go(func() {
		if s.wait(d) {
			act()
		}
	})
}

// every acts after first, and then at an interval.
func (s *service) every(first, interval time.Duration, act func()) {
	s.actors.Go(func() {
		for next := first; s.wait(next - elapsed()); next += interval {
			act()
		}
	})
}

// onMend acts when mend is called.
func (s *service) onMend(act func()) {
	s.actors.Go(func() {
		select {
		case <-s.cause.Done():
			act()
		case <-s.life.Done():
		}
	})
}

// arrivals acts at uneven intervals with a mean of gap.
func (s *service) arrivals(gap time.Duration, act func(n int)) {
	s.actors.Go(func() {
		for n := 0; s.wait(spread(0, 2*gap, gap, n)); n++ {
			act(n)
		}
	})
}

// add triggers the item with the number n.
func (s *service) add(job string, n int, request chronos.TriggerRequest) {
	request.Payload = []byte(strconv.Itoa(n))
	if _, err := s.Trigger(s.Ctx, job, request); err != nil && s.life.Err() == nil {
		s.T.Errorf("Trigger %s: %v", job, err)
	}
}

// stream triggers items at uneven intervals with a mean of gap.
func (s *service) stream(job string, gap time.Duration) {
	s.arrivals(gap, func(n int) { s.add(job, n, chronos.TriggerRequest{}) })
}

// batch triggers n items at once.
func (s *service) batch(job string, n int) {
	for i := range n {
		s.add(job, i, chronos.TriggerRequest{})
	}
}

// downFor stops the scheduler for a while. It comes back at an odd moment, because Start must not coincide with Pass.
func (s *service) downFor(d time.Duration) {
	s.isDown.Store(true)
	s.StopRun()
	if s.wait(d + 137*time.Millisecond) {
		s.Start()
		s.isDown.Store(false)
	}
}

// isBroken reports whether a cause that begins at from is at work.
func (s *service) isBroken(from time.Duration) bool { return elapsed() >= from && s.cause.Err() == nil }

// brokenFrom acts like bad from a time until mend, and otherwise like good.
func (s *service) brokenFrom(from time.Duration, bad, good chronos.Handler) chronos.Handler {
	return when(func(chronos.Execution) bool { return s.isBroken(from) }, bad, good)
}

// hang blocks until mend.
func (s *service) hang(ctx context.Context, _ chronos.Execution) error {
	select {
	case <-s.cause.Done():
	case <-ctx.Done():
	}
	return ctx.Err()
}

var quick = takes(300*time.Millisecond, 3*second)

func takes(least, most time.Duration) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		return rig.Busy(spread(least, most, x.Job, number(x), x.Due.Unix(), x.Attempt))(ctx, x)
	}
}

func fails(text string) chronos.Handler { return returns(errors.New(text)) }

func returns(err error) chronos.Handler {
	return func(context.Context, chronos.Execution) error {
		time.Sleep(second)
		return err
	}
}

func when(is func(chronos.Execution) bool, then, otherwise chronos.Handler) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		if is(x) {
			return then(ctx, x)
		}
		return otherwise(ctx, x)
	}
}

// someAttempts picks a share of the attempts, so a retry has a new chance.
func someAttempts(share float64) func(chronos.Execution) bool {
	return func(x chronos.Execution) bool { return dice(share, x.Job, number(x), x.Due.Unix(), x.Attempt) < share }
}

// someItems picks a share of the items, with all their attempts.
func someItems(share float64) func(chronos.Execution) bool {
	return func(x chronos.Execution) bool { return dice(share, x.Job, number(x)) < share }
}

func during(from, until time.Duration) func(chronos.Execution) bool {
	return func(chronos.Execution) bool { return elapsed() >= from && elapsed() < until }
}

func ofCustomer(n int) func(chronos.Execution) bool {
	return func(x chronos.Execution) bool { return x.Group == customer(n) }
}
