package findings

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func play(t *testing.T, test func(*troubles.Service)) {
	t.Parallel()
	troubles.Play(t, chronos.Options{}, test)
}

// enqueue triggers a job n times. Unless groups is 0, it spreads the items over so many groups.
func enqueue(r *rig.Node, job string, n, groups int) {
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		requests[i].Payload = []byte("item")
		if groups > 0 {
			requests[i].Group = fmt.Sprint("g", i%groups)
		}
	}
	_, err := r.TriggerAll(r.Ctx, job, requests)
	r.Must(err)
}

// fourTroubles gives a service a hung job, an old pause, a failed weekly run and a group that a failure has paused.
func fourTroubles(s *troubles.Service) {
	s.MustHandle(rig.Fail)
	s.MustHandleAs("hang", rig.Busy(time.Hour))
	s.MustPut(chronos.Job{ID: "payout", Schedule: chronos.Cron("0 7 * * SAT")})
	s.MustPut(chronos.Job{ID: "backup", Schedule: chronos.Cron("0 2 * * *")})
	s.Must(s.Pause(s.Ctx, "backup", ""))
	s.Pass(48 * time.Hour)
	s.MustPut(chronos.Job{ID: "sync", Handler: "hang", Schedule: chronos.Every(time.Minute)})
	s.MustPut(chronos.Job{ID: "orders", PauseGroupOnFailure: true})
	enqueue(s.Node, "orders", 1, 1)
	s.Pass(20 * time.Minute)
}

func TestMostUrgentComesFirst(t *testing.T) {
	play(t, func(s *troubles.Service) {
		fourTroubles(s)
		want(s.T, s.Scheduler, "failing payout", "paused backup", "hung sync", "blocked orders g0")
		wantIn(onlyJob("payout"), s.T, s.Scheduler, "failing payout")
		wantIn(onlyJob("other"), s.T, s.Scheduler)
	})
}

func TestSharedCauseIsOneFindingWithinAScope(t *testing.T) {
	play(t, func(s *troubles.Service) {
		for _, id := range []string{"a", "b", "c"} {
			s.MustPut(chronos.Job{ID: id})
			enqueue(s.Node, id, 1, 0)
		}
		s.Pass(10 * time.Minute)
		if text := want(s.T, s.Scheduler, "nobody a")[0].Text; !strings.Contains(text, "2 other jobs") {
			t.Errorf("for all jobs, it says %q", text)
		}
		if text := wantIn(onlyJob("b"), s.T, s.Scheduler, "nobody b")[0].Text; strings.Contains(text, "other") {
			t.Errorf("for one job, it says %q", text)
		}
	})
}

func TestHungHolderExplainsItsKey(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(9 * time.Hour))
		for _, id := range []string{"holder", "other"} {
			s.MustPut(chronos.Job{ID: id, Concurrency: chronos.Concurrency{Key: "db"}})
			enqueue(s.Node, id, 1, 0)
		}
		s.Pass(2 * time.Hour)
		want(s.T, s.Scheduler, "hung holder")
		wantIn(onlyJob("other"), s.T, s.Scheduler, "concurrency-key other")
	})
}

func TestOutageOfManyGroupsIsOneFinding(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 20, Initial: time.Minute, NoJitter: true}})
		enqueue(s.Node, "job", 60, 30)
		s.Pass(20 * time.Minute)
		want(s.T, s.Scheduler, "attempts-failing job")
	})
}

func TestFewSuccessesHideNoOutage(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Group == "" {
				return rig.ErrBoom
			}
			return rig.Busy(time.Second)(ctx, x)
		})
		s.MustPut(chronos.Job{Parallel: 9, Retry: chronos.Retry{MaxAttempts: 20, Initial: time.Hour, NoJitter: true}})
		for range 5 {
			enqueue(s.Node, "job", 8, 0)
			enqueue(s.Node, "job", 1, 1)
			s.Pass(time.Minute)
		}
		want(s.T, s.Scheduler, "attempts-failing job")
	})
}

func TestOneItemCountsFromItsThirdFailure(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Hour, rig.ErrBoom) })
		s.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 20}})
		enqueue(s.Node, "job", 1, 0)
		s.Pass(90 * time.Minute)
		want(s.T, s.Scheduler)
		s.Pass(time.Hour)
		want(s.T, s.Scheduler, "attempts-failing job")
	})
}

func TestItemIsBlockedOnlyAfterALongWait(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Hour, rig.ErrBoom) })
		s.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retry: chronos.Retry{MaxAttempts: 20}})
		enqueue(s.Node, "job", 2, 0)
		s.Pass(4 * time.Minute)
		want(s.T, s.Scheduler)
		s.Pass(2 * time.Minute)
		want(s.T, s.Scheduler, "blocked job")
	})
}

func TestDroppedWorkSaysWhy(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(2 * time.Second))
		s.MustPut(chronos.Job{StartDeadline: time.Second})
		enqueue(s.Node, "job", 3, 0)
		s.Pass(time.Minute)
		if text := want(s.T, s.Scheduler, "dropped job")[0].Text; !strings.Contains(text, "after Job.StartDeadline") {
			t.Errorf("the finding says %q", text)
		}
	})
}

func TestOneSlowAttemptIsNoTrend(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Group != "" {
				time.Sleep(time.Minute)
			}
			return rig.Busy(time.Second)(ctx, x)
		})
		s.MustPut(chronos.Job{Parallel: 9})
		enqueue(s.Node, "job", 9, 0)
		s.Pass(26 * time.Hour)
		enqueue(s.Node, "job", 1, 1)
		s.Pass(3 * time.Minute)
		want(s.T, s.Scheduler)
	})
}

func TestNewJobMayTakeAsLongAsItsKind(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(30 * time.Minute))
		s.MustPut(chronos.Job{Parallel: 5})
		enqueue(s.Node, "job", 5, 0)
		s.Pass(2 * time.Hour)
		s.MustPut(chronos.Job{ID: "new"})
		enqueue(s.Node, "new", 1, 0)
		s.Pass(25 * time.Minute)
		want(s.T, s.Scheduler)
	})
}

func TestFailureOfARemovedJobCounts(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(rig.Fail)
		s.MustPut(chronos.Job{ID: "once", Schedule: chronos.At(rig.At("00:01:00")), RemoveAfter: true})
		s.MustPut(chronos.Job{ID: "deleted", Schedule: chronos.At(rig.At("00:01:00"))})
		s.Pass(2 * time.Minute)
		s.Must(s.Delete(s.Ctx, "deleted"))
		want(s.T, s.Scheduler, "failing once")
		_, err := s.DismissAll(s.Ctx, chronos.Query{Job: "once"})
		s.Must(err)
		want(s.T, s.Scheduler)
	})
}

// failFirstRun gives a service a job whose run has failed, and whose next run is two days later.
func failFirstRun(s *troubles.Service) {
	s.MustHandle(func(_ context.Context, x chronos.Execution) error {
		if x.Due.Equal(rig.At("01:00:00")) {
			return rig.ErrBoom
		}
		return nil
	})
	s.MustPut(chronos.Job{Schedule: chronos.Cron("0 1 1,3 * *")})
	s.AdvanceTo("01:10:00")
}

func TestOnlyARunRepairsARun(t *testing.T) {
	for name, item := range map[string]chronos.TriggerRequest{"group": {Group: "g"}, "payload": {Payload: []byte("item")}} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				failFirstRun(s)
				s.MustTrigger("job", item)
				s.Pass(time.Minute)
				s.MustTrigger("job", item)
				s.Pass(41 * time.Hour)
				want(s.T, s.Scheduler, "failing job")
				s.Pass(7 * time.Hour)
				want(s.T, s.Scheduler)
			})
		})
	}
}

func TestRunOfTheJobRepairsNoRunOfAGroup(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Group != "" {
				return rig.ErrBoom
			}
			return nil
		})
		s.MustPut(chronos.Job{Schedule: chronos.Cron("5 0 * * *")})
		_, err := s.Schedule(s.Ctx, "job", "ann", afterMidnight, nil)
		s.Must(err)
		s.Pass(10 * time.Minute)
		want(s.T, s.Scheduler, "failing job ann")
	})
}

func TestRunStaysRepairedAfterAnItem(t *testing.T) {
	play(t, func(s *troubles.Service) {
		failFirstRun(s)
		for _, group := range []string{"g", "", "g"} { // the second is a run by hand
			s.MustTrigger("job", chronos.TriggerRequest{Group: group})
			s.Pass(time.Minute)
		}
		want(s.T, s.Scheduler)
	})
}

func TestAttemptThatMakesProgressDoesNotHang(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			for i := range int64(12) {
				time.Sleep(10 * time.Minute)
				chronos.Progress(ctx, i, 0)
			}
			return rig.Busy(9*time.Hour)(ctx, x)
		})
		s.MustPut(chronos.Job{})
		enqueue(s.Node, "job", 1, 0)
		s.Pass(2 * time.Hour)
		want(s.T, s.Scheduler)
		s.Pass(2 * time.Hour)
		want(s.T, s.Scheduler, "hung job")
	})
}

// The durations are spread widely, so that chance often doubles the median of a few.
func TestSlowerFollowsTheLastMinutes(t *testing.T) {
	play(t, func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			d := time.Duration(rand.New(rand.NewPCG(1, uint64(x.Due.Unix()))).ExpFloat64() * float64(200*time.Millisecond))
			if x.Due.After(rig.At("01:00:00")) {
				d *= 10
			}
			return rig.Busy(d)(ctx, x)
		})
		s.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Second)})
		for range 60 {
			s.Pass(time.Minute)
			want(s.T, s.Scheduler)
		}
		s.Pass(3 * time.Minute)
		for range 20 {
			s.Pass(time.Minute)
			want(s.T, s.Scheduler, "slower job")
		}
		kinds, err := s.Kinds(s.Ctx)
		s.Must(err)
		if a := kinds[0].LastMinutes; a.To.Sub(a.From) != 4*time.Minute || a.Run.Count+a.Ended[chronos.StatusSkipped] != 24 || a.Run.P50 < 3*kinds[0].LastHour.Run.P50 {
			t.Errorf("the last minutes are %+v", a)
		}
	})
}

func TestLogDoesNotFlap(t *testing.T) {
	t.Parallel()
	log, opts := withLog()
	troubles.Play(t, opts, func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Due.Minute()%10 == 0 && x.Due.Hour() < 5 {
				return rig.ErrBoom
			}
			return nil
		})
		s.MustPut(chronos.Job{Schedule: chronos.Cron("*/5 * * * *")})
		s.Pass(8 * time.Hour)
	})
	if lines := linesAbout(log.String(), "failing"); lines != "listed ends listed begins ends" {
		t.Errorf("the log has %q", lines)
	}
}
