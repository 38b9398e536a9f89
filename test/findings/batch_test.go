package findings

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// withBatchQueue runs a test with the job "push", whose calls are those of a handler.
func withBatchQueue(t *testing.T, job chronos.Job, call chronos.Handler, test func(s *troubles.Service, log fmt.Stringer)) {
	t.Helper()
	log, opts := withLog()
	rig.PassesDays(t)
	rig.InMemory(t, opts, func(r *rig.Node) {
		job.ID = "push"
		chronos.BatchQueue(r.Scheduler, job, func(ctx context.Context, items []*chronos.Item[int]) error { return call(ctx, items[0].Execution) })
		r.Start()
		test(&troubles.Service{Node: r}, log)
	})
}

// push enqueues n items, which take turns among some groups, or have none.
func push(s *troubles.Service, n, groups int) {
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		requests[i].Payload = fmt.Append(nil, i)
		if groups > 0 {
			requests[i].Group = fmt.Sprint("customer-", i%groups)
		}
	}
	_, err := s.TriggerAll(s.Ctx, "push", requests)
	s.Must(err)
}

func TestHealthyBatchQueues(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	rate := chronos.Concurrency{Key: "provider", Rate: 1, Per: time.Minute}
	for name, c := range map[string]struct {
		job    chronos.Job
		groups int
	}{
		"a second":               {chronos.Job{}, 0},
		"an hour":                {chronos.Job{Batch: chronos.Batch{Wait: time.Hour}}, 0},
		"an hour, with groups":   {chronos.Job{Batch: chronos.Batch{Wait: time.Hour}}, 3},
		"an hour, full, at rate": {chronos.Job{Batch: chronos.Batch{Wait: time.Hour, Size: 10}, Concurrency: rate}, 3},
		"an hour, one of each":   {chronos.Job{Batch: chronos.Batch{Wait: time.Hour}, PauseGroupOnFailure: true}, 2},
		"digests on one slot":    {chronos.Job{Batch: chronos.Batch{Wait: day, ByGroup: true}, Parallel: 1}, 3},
		"digests at a rate":      {chronos.Job{Batch: chronos.Batch{Wait: day, ByGroup: true}, Concurrency: rate}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withBatchQueue(t, c.job, rig.Busy(20*time.Second), func(s *troubles.Service, log fmt.Stringer) {
				wait := max(c.job.Batch.Wait, time.Minute)
				for range 4 { // the calls begin in the third round
					push(s, 6, c.groups)
					for range 6 {
						s.Pass(5 * time.Second)
						want(s.T, s.Scheduler)
					}
					s.Pass(wait/2 - 30*time.Second)
				}
				if strings.Contains(log.String(), "level=WARN") || strings.Contains(log.String(), " code=") {
					t.Errorf("the log has:\n%s", log)
				}
			})
		})
	}
}

func TestBatchWithoutHandler(t *testing.T) {
	t.Parallel()
	for _, wait := range []time.Duration{time.Second, time.Hour} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustPut(chronos.Job{ID: "push", Handler: "push", Parallel: 1, Batch: chronos.Batch{Wait: wait}})
			push(s, 20, 4)
			s.Pass(10 * time.Minute)
			want(s.T, s.Scheduler, "nobody push")
		})
	}
}

func TestHungCallIsOneFinding(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context, _ chronos.Execution) error {
		<-ctx.Done()
		return ctx.Err()
	}
	withBatchQueue(t, chronos.Job{Batch: chronos.Batch{Size: 12}}, hang, func(s *troubles.Service, _ fmt.Stringer) {
		s.Pass(time.Second)
		job := s.MustGet("push")
		job.Timeout = 0
		s.MustPut(job)
		push(s, 30, 3)
		s.Pass(30 * time.Minute)
		found := s.Verdict()
		if len(found) != 1 || !strings.Contains(found[0].Text, "call of 12 items") || strings.Contains(found[0].Repair, "chronos cancel") {
			t.Errorf("the findings are %+v", found)
		}
	})
}

// Full calls are due at once, however long Batch.Wait is.
func TestBacklogOfFullCalls(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		byGroup bool
		groups  int
	}{{false, 0}, {false, 30}, {true, 2}} {
		job := chronos.Job{Parallel: 1, Batch: chronos.Batch{Size: 3, Wait: 24 * time.Hour, ByGroup: c.byGroup}}
		withBatchQueue(t, job, rig.Busy(2*time.Minute), func(s *troubles.Service, _ fmt.Stringer) {
			for range 4 {
				push(s, 30, c.groups)
				s.Pass(4 * time.Minute)
			}
			s.Pass(time.Second)
			want(s.T, s.Scheduler, "capacity push")
			kinds, err := s.Kinds(s.Ctx)
			s.Must(err)
			if k := kinds[0]; k.Backlog < 90 || time.Since(k.Since) < 10*time.Minute {
				t.Errorf("with %+v, the backlog is %d, since %v", c, k.Backlog, k.Since)
			}
		})
	}
}

func TestFailingCalls(t *testing.T) {
	t.Parallel()
	withBatchQueue(t, chronos.Job{}, rig.Fail, func(s *troubles.Service, log fmt.Stringer) {
		push(s, 100, 4)
		s.Pass(2 * time.Second)
		want(s.T, s.Scheduler) // one failed call is no outage
		s.Pass(10 * time.Minute)
		want(s.T, s.Scheduler, "attempts-failing push")
		if n := strings.Count(log.String(), "level=WARN"); n > 2 {
			t.Errorf("the log has %d warnings:\n%s", n, log)
		}
	})
}

func TestHalvedCallsLogOnePanic(t *testing.T) {
	t.Parallel()
	panicAtFirst := func(_ context.Context, first chronos.Execution) error {
		if string(first.Payload) == "0" {
			panic("poison")
		}
		return nil
	}
	withBatchQueue(t, chronos.Job{}, panicAtFirst, func(s *troubles.Service, log fmt.Stringer) {
		push(s, 32, 0)
		s.Pass(time.Minute)
		want(s.T, s.Scheduler)
		if n := strings.Count(log.String(), "level=WARN") + strings.Count(log.String(), "level=ERROR"); n != 1 {
			t.Errorf("the log has %d warnings:\n%s", n, log)
		}
	})
}

func TestOneSlowCallIsNoTrend(t *testing.T) {
	t.Parallel()
	slowForOne := func(ctx context.Context, first chronos.Execution) error {
		if first.Group != "" {
			return rig.Busy(10*time.Second)(ctx, first)
		}
		return rig.Busy(time.Second)(ctx, first)
	}
	withBatchQueue(t, chronos.Job{}, slowForOne, func(s *troubles.Service, _ fmt.Stringer) {
		for range 10 {
			push(s, 2, 0)
			s.Pass(10 * time.Minute)
		}
		push(s, 30, 1)
		s.Pass(time.Minute)
		want(s.T, s.Scheduler)
	})
}

func TestPausedBatchQueueIsOnlyPaused(t *testing.T) {
	t.Parallel()
	withBatchQueue(t, chronos.Job{}, rig.Succeed, func(s *troubles.Service, _ fmt.Stringer) {
		push(s, 20, 2)
		s.Must(s.Pause(s.Ctx, "push", ""))
		s.Pass(time.Hour)
		want(s.T, s.Scheduler, "paused push")
	})
}
