package findings

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestStalls(t *testing.T) {
	t.Parallel()
	postpone := func(d time.Duration) chronos.Handler {
		return func(context.Context, chronos.Execution) error { return chronos.RetryAfter(d, nil) }
	}
	for name, c := range map[string]struct {
		handler chronos.Handler
		items   int
		looks   string
	}{
		"many":           {postpone(time.Hour), 3, ".cccc"},
		"few":            {postpone(time.Hour), 2, ".lllw"},
		"until tomorrow": {postpone(20 * time.Hour), 3, "....."},
		"sleeps": {func(ctx context.Context, x chronos.Execution) error {
			return chronos.Sleep(ctx, fmt.Sprint(x.Attempt), 7*time.Hour)
		}, 3, "........"},
		"progress": {func(ctx context.Context, _ chronos.Execution) error {
			return chronos.RetryAfter(time.Hour, chronos.Checkpoint(ctx, nil))
		}, 3, "....."},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				s.MustHandle(c.handler)
				s.MustPut(chronos.Job{Parallel: 4})
				enqueue(s.Node, "job", c.items, 0)
				wantLooks(s, 5*time.Hour, c.looks)
			})
		})
	}
}

func TestPollingMayTakeAsLongAsBefore(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Attempt <= 8 || x.Group != "" {
				return chronos.RetryAfter(time.Hour, nil)
			}
			return nil
		})
		s.MustPut(chronos.Job{})
		enqueue(s.Node, "job", 1, 0)
		s.Pass(9 * time.Hour)
		enqueue(s.Node, "job", 1, 1)
		wantLooks(s, 5*time.Hour, "...l")
	})
}

func TestLargeCustomerRestsLongerWithAfter(t *testing.T) {
	play(t, func(s *troubles.Service) {
		var runs atomic.Int64
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Attempt > 1 || x.Group != "g000" {
				return nil
			}
			if runs.Add(1) == 1 {
				return chronos.RetryAfter(10*minute, nil)
			}
			return chronos.RetryAfter(hour, nil)
		})
		s.MustPut(chronos.Job{Retry: patiently})
		subscribe(s, 5, chronos.After(minute))
		for runs.Load() < 2 {
			s.Pass(minute)
		}
		wantLooks(s, 8*minute, "..l") // one customer among healthy ones pages nobody
	})
}

// After leaves out no due time, so its runs may rest for as long as they usually do.
func TestRestsWithAfter(t *testing.T) {
	t.Parallel()
	type rest func(context.Context) error
	poll := func(d time.Duration) rest {
		return func(context.Context) error { return chronos.RetryAfter(d, nil) }
	}
	sleep := func(d time.Duration) rest {
		return func(ctx context.Context) error { return chronos.Sleep(ctx, "rest", d) }
	}
	fail := func(context.Context) error { return chronos.RetryAfter(hour, rig.ErrBoom) }
	after := chronos.After(minute)
	for name, c := range map[string]struct {
		ofJob, ofGroup chronos.Schedule
		runs           []rest
		looks          string // during the last run
	}{
		"polls":              {ofJob: after, runs: []rest{poll(10 * minute), poll(hour)}, looks: "..l"},
		"sleeps":             {ofJob: after, runs: []rest{sleep(10 * minute), sleep(hour)}, looks: "..l"},
		"for a customer":     {ofGroup: after, runs: []rest{poll(10 * minute), poll(hour)}, looks: "..l"},
		"the first run":      {ofJob: after, runs: []rest{poll(hour)}, looks: "lll"},
		"within its delay":   {ofJob: chronos.After(20 * minute), runs: []rest{poll(hour)}, looks: "..l"},
		"after a long run":   {ofJob: after, runs: []rest{poll(10 * minute), poll(hour), poll(hour)}, looks: "..l"},
		"after a short run":  {ofJob: after, runs: []rest{poll(10 * minute), poll(minute), poll(10 * minute), poll(hour)}, looks: "..l"},
		"mostly short runs":  {ofJob: after, runs: []rest{poll(10 * minute), poll(10 * minute), poll(minute), poll(minute), poll(minute), poll(hour)}, looks: "..l"},
		"fails":              {ofJob: after, runs: []rest{poll(10 * minute), fail}, looks: "lll"},
		"skips its due time": {ofJob: chronos.Every(minute), runs: []rest{poll(10 * minute), poll(hour)}, looks: "lll"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				var started atomic.Int64
				s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					if x.Attempt > 1 || x.Origin == chronos.OriginTrigger {
						return nil
					}
					return c.runs[started.Add(1)-1](ctx)
				})
				s.MustPut(chronos.Job{Schedule: c.ofJob, Retry: patiently})
				if c.ofJob.IsZero() {
					subscribe(s, 1, c.ofGroup)
				}
				enqueue(s.Node, "job", 1, 0) // an item says nothing about the runs
				for int(started.Load()) < len(c.runs) {
					s.Pass(minute)
				}
				wantLooks(s, 8*minute, c.looks)
				found, err := s.Findings(s.Ctx)
				s.Must(err)
				for _, f := range found {
					if advises := strings.Contains(f.Repair, "OverlapAllowAll"); advises != (name == "skips its due time") {
						s.T.Errorf("the repair is %q", f.Repair)
					}
				}
			})
		})
	}
}

func TestRestartsStallALongRun(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(3 * time.Hour))
		s.MustPut(chronos.Job{Timeout: 4 * time.Hour})
		enqueue(s.Node, "job", 1, 0)
		for range 4 {
			s.Pass(2 * time.Hour)
			s.StopRun()
			s.Start()
		}
		if f := want(s.T, s.Scheduler, "stalled job")[0]; !strings.Contains(f.Text, "interrupted") {
			t.Errorf("the finding is %+v", f)
		}
	})
}

func TestOverload(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job           chronos.Job
		takes         time.Duration
		looks, repair string
	}{
		"skips":            {chronos.Job{Parallel: 2, Timeout: time.Hour}, 20 * time.Second, "c", "Job.Parallel"},
		"most are missed":  {chronos.Job{Parallel: 2, StartDeadline: 30 * time.Second}, 20 * time.Second, "c", "Job.Parallel"},
		"slow":             {chronos.Job{}, 70 * time.Second, "l", "Job.Timeout"},
		"slow as declared": {chronos.Job{Timeout: time.Hour}, 70 * time.Second, ".", ""},
		"a few skips":      {chronos.Job{Parallel: 3}, 19 * time.Second, ".", ""},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				s.MustHandle(rig.Busy(c.takes))
				s.MustPut(c.job)
				subscribe(s, 10, chronos.Every(time.Minute))
				s.Pass(10 * time.Minute)
				wantLooks(s, 17*time.Second, strings.Repeat(c.looks, 30))
				if c.repair != "" && !strings.Contains(want(s.T, s.Scheduler, "overloaded job")[0].Repair, c.repair) {
					t.Errorf("the repair lacks %s", c.repair)
				}
			})
		})
	}
}

func TestOlderSleepersDoNotHideAStall(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Due.Hour() == 0 {
				return chronos.Sleep(ctx, "trial", 700*time.Hour)
			}
			return chronos.RetryAfter(time.Hour, nil)
		})
		s.MustPut(chronos.Job{Parallel: 50})
		enqueue(s.Node, "job", 25, 0)
		s.Pass(time.Hour)
		enqueue(s.Node, "job", 3, 0)
		s.Pass(7 * time.Hour)
		want(s.T, s.Scheduler, "stalled job")
	})
}
