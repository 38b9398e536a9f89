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

func isNight() bool { return time.Now().UTC().Hour() < 9 || time.Now().UTC().Hour() >= 18 }

func TestJobWhoseDatabaseIsOffEachNight(t *testing.T) {
	play(t, func(s *troubles.Service) {
		isDown := false
		s.MustHandle(failIf(func(chronos.Execution) bool { return isDown || isNight() }))
		job := chronos.Job{Schedule: chronos.Every(hour), SucceedWithin: 18 * hour}
		s.MustPut(job)
		wantLooks(s, 4*hour+minute, "cc")

		job.Labels = map[string]string{chronos.AlarmLabel: "off"}
		s.MustPut(job)
		if seen := looks(s, 48, hour); strings.ContainsAny(seen, "cw") || !strings.Contains(seen, "l") {
			s.T.Errorf("with the label, the looks are %s", seen)
		}

		isDown = true
		wantLooks(s, 2*hour, "lc")
		want(s.T, s.Scheduler, "overdue job", "failing job")
	})
}

func TestProducerStops(t *testing.T) {
	t.Parallel()
	for within, wanted := range map[time.Duration]string{0: "...", 90 * minute: ".cc"} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustHandle(rig.Succeed)
			s.MustPut(chronos.Job{Parallel: 1, SucceedWithin: within})
			enqueue(s.Node, "job", 20, 0)
			wantLooks(s, hour, wanted)
		})
	}
}

// Webhooks go to twenty customers in office hours, and the endpoint of one is dead.
func TestDeadEndpointDoesNotPageAtNight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job         chronos.Job
		inFive      int  // items in five minutes
		goesOnAlone bool // the dead customer's events come at night, too
	}{
		"retries for two hours":                     {job: chronos.Job{Retry: chronos.Retry{MaxAttempts: 14, NoJitter: true}}, inFive: 2},
		"its group is paused, and its items expire": {job: chronos.Job{PauseGroupOnFailure: true, Expires: 4 * hour}, inFive: 10},
		"no retries": {inFive: 4, goesOnAlone: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *troubles.Service) {
				isOutage := false
				s.MustHandle(failIf(func(x chronos.Execution) bool { return isOutage || x.Group == "g7" }))
				c.job.Parallel = 10
				s.MustPut(c.job)
				sent := 0
				live := func(d time.Duration) (seen string) {
					for range d / (5 * minute) {
						var requests []chronos.TriggerRequest
						for ; !isNight() && len(requests) < c.inFive; sent++ {
							requests = append(requests, chronos.TriggerRequest{Group: fmt.Sprint("g", sent%20)})
						}
						if c.goesOnAlone && isNight() && time.Since(rig.Epoch)%(75*minute) == 0 {
							requests = append(requests, chronos.TriggerRequest{Group: "g7"})
						}
						_, err := s.TriggerAll(s.Ctx, "job", requests)
						s.Must(err)
						seen += looks(s, 1, 5*minute)
					}
					return seen
				}
				s.Pass(9 * hour)
				if seen := live(25 * hour); strings.Contains(seen, "c") || !strings.Contains(seen, "l") {
					s.T.Errorf("the looks are %s", seen)
				}
				isOutage = true
				if seen := live(hour); !strings.HasSuffix(seen, "cc") {
					s.T.Errorf("in a total outage, the looks are %s", seen)
				}
			})
		})
	}
}

func TestExpiredItemsPageLikeMissedDeadlines(t *testing.T) {
	t.Parallel()
	for _, job := range []chronos.Job{{Parallel: 1, Expires: 5 * minute}, {Parallel: 1, StartDeadline: 5 * minute}} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustHandle(rig.Busy(100 * time.Second))
			s.MustPut(job)
			var seen string
			for range 40 {
				enqueue(s.Node, "job", 1, 0)
				seen += looks(s, 1, 15*time.Second)
			}
			if !strings.HasSuffix(seen, "c") || (job.Expires > 0 && strings.Contains(seen, "w")) {
				s.T.Errorf("with Expires %v, the looks of ten minutes are %s", job.Expires, seen)
			}
			n, err := s.DismissAll(s.Ctx, chronos.Query{Job: "job", Owed: true})
			if err != nil || (n == 0) != (job.Expires > 0) {
				s.T.Errorf("with Expires %v, %d need a repair: %v", job.Expires, n, err)
			}
		})
	}
}

func TestLogAdvisesNoLateRedrive(t *testing.T) {
	t.Parallel()
	for _, expires := range []time.Duration{0, minute} {
		log, opts := withLog()
		troubles.Play(t, opts, func(s *troubles.Service) {
			s.MustHandle(func(context.Context, chronos.Execution) error { return rig.ErrBoom })
			s.MustPut(chronos.Job{Parallel: 1, Expires: expires})
			enqueue(s.Node, "job", 5, 0)
			s.Pass(15 * minute)
		})
		advised := 0
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, "then redrive") {
				advised++
				if strings.Contains(line, "dismiss instead what is past Job.Expires") != (expires > 0) {
					t.Errorf("with Expires %v: %s", expires, line)
				}
			}
		}
		if advised != 4 {
			t.Errorf("want three failures and their summary in:\n%s", log)
		}
	}
}
