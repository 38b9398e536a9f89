package findings

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestTwentyMinutesOfHangingShow(t *testing.T) {
	t.Parallel()
	for name, period := range map[string]time.Duration{"nightly": 24 * time.Hour, "hourly": time.Hour, "each minute": time.Minute, "item": 0} {
		for _, earlier := range []int{0, 1} {
			t.Run(fmt.Sprint(name, " after ", earlier), func(t *testing.T) {
				play(t, func(s *troubles.Service) {
					job := chronos.Job{ID: "job"}
					if period > 0 {
						job.Schedule = chronos.Every(period)
					}
					s.MustHandle(hangAfter(earlier))
					s.MustPut(job)
					for range earlier + 1 {
						if period == 0 {
							enqueue(s.Node, "job", 1, 0)
						}
						s.Pass(period + time.Second)
					}
					s.Pass(20 * time.Minute)
					want(s.T, s.Scheduler, "hung job")
				})
			})
		}
	}
}

// hangAfter returns a handler that succeeds n times, and then hangs.
func hangAfter(n int) chronos.Handler {
	var calls atomic.Int64
	return func(ctx context.Context, x chronos.Execution) error {
		if calls.Add(1) <= int64(n) {
			return nil
		}
		return rig.Busy(99*time.Hour)(ctx, x)
	}
}

func TestLongJobWarnsOnlyInItsFirstRun(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(3 * time.Hour))
		s.MustPut(chronos.Job{Schedule: chronos.Cron("0 2 * * *")})
		s.AdvanceTo("04:50:00")
		if f := want(s.T, s.Scheduler, "hung job")[0]; f.Severity != chronos.SeverityWarning {
			t.Errorf("the finding is %+v", f)
		}
		s.Pass(24 * time.Hour)
		want(s.T, s.Scheduler)
	})
}

func TestLaterTimeoutHidesNoHungAttempt(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(hangAfter(0))
		s.MustPut(chronos.Job{})
		enqueue(s.Node, "job", 1, 0)
		s.Pass(20 * time.Minute)
		job := s.MustGet("job")
		job.Timeout = time.Hour
		s.MustPut(job)
		want(s.T, s.Scheduler)
		s.Pass(time.Hour)
		want(s.T, s.Scheduler, "hung job")
	})
}

func TestFirstItemsMayFillParallelUntilTheyTimeOut(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(hangAfter(0))
		s.MustPut(chronos.Job{Parallel: 2, Timeout: time.Hour, Retry: chronos.Retry{MaxAttempts: 9}})
		enqueue(s.Node, "job", 4, 0)
		s.Pass(50 * time.Minute)
		want(s.T, s.Scheduler, "capacity job")
		s.Pass(90 * time.Minute)
		want(s.T, s.Scheduler, "parallel-full job")
	})
}

func TestTimeoutOfANewJobCountsMoreThanItsKind(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(hangAfter(10))
		s.MustPut(chronos.Job{ID: "short", Parallel: 1})
		s.MustPut(chronos.Job{ID: "long", Timeout: 2 * time.Hour, Schedule: afterMidnight})
		s.MustPut(chronos.Job{ID: "new", Schedule: afterMidnight})
		enqueue(s.Node, "short", 10, 0)
		s.Pass(time.Hour)
		want(s.T, s.Scheduler, "hung new")
	})
}
