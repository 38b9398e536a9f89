package docs_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// docs/schedules.md links to the recipes in this file, and the tests run them.

// checkTyped parses a schedule that a user has typed, and refuses it if two due times are less than 15 minutes apart.
// It refuses unions and options, which could hide a burst that begins in ten years. Store the result, and show the user
// its Describe and NextN. customerID may have the same characters as the ID of a job.
func checkTyped(text, customerID string, zone *time.Location) (chronos.Schedule, error) {
	schedule := chronos.Cron(text).DefaultZone(zone)
	if strings.ContainsAny(schedule.String(), "|;") {
		return schedule, errors.New("write one expression, without options")
	}
	schedule = schedule.HashKey(customerID) // so that H has the value that is checked
	due := schedule.NextN(time.Now(), 200)
	if len(due) == 0 {
		return schedule, cmp.Or(schedule.Err(), errors.New("that is never due"))
	}
	for i := 1; i < len(due); i++ {
		if due[i].Sub(due[i-1]) < 15*time.Minute {
			return schedule, errors.New("leave 15 minutes between two runs")
		}
	}
	return schedule, nil
}

func TestRecipeTypedSchedule(t *testing.T) {
	berlin := rig.Zone("Europe/Berlin")
	for _, text := range []string{"0 9 * * MON", "*/15 * * * *", "H 9 * * *", "@every 1h", "@after 1h", "@daily", "CRON_TZ=Asia/Tokyo 0 9 L * *"} {
		if _, err := checkTyped(text, "4711", berlin); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{
		"", "soon", "0 9 30 2 *", "@at 1999-01-01T00:00:00Z", "@every 1ms", "@after 1ms", "rate(1 minute)", "* * 9 29 2 *", "0,55 0,23 * * *",
		"0 9 * * * | 1 9 * * *", "0 9 * * * | * * * * * * 2200", "0 9 * * * | @every 1ms; from=2200-01-01",
	} {
		if _, err := checkTyped(text, "4711", berlin); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// hasMoved reports whether the job "digest" is in charge at a time.
func hasMoved(ctx context.Context, s *chronos.Scheduler, at time.Time) (bool, error) {
	mark, err := s.Get(ctx, "digest-moved")
	if errors.Is(err, chronos.ErrNotFound) {
		return false, nil
	}
	return at.After(mark.State.CreatedAt.Add(time.Minute)), err // by then, all nodes know the mark
}

// move copies schedules to the job "digest", and then stores a mark. Deleting an old job and storing a schedule are two
// writes, and a due time or a crash can come between them. So the old and the new job both exist for a while, and the
// mark decides for each due time which of them does the work.
//
// First, deploy a release that also defines "digest". The handlers of the old and the new job begin with the call of
// hasMoved that movingService.define shows. When a customer signs up, edits or pauses, this release changes the old job
// until hasMoved(ctx, s, time.Now()) is true, and the group afterwards.
//
// Second, when no older replica is left, trigger a job with Retry that calls move. Pass oldJobs(ctx, s) if each
// customer has a job, or s.Schedules(ctx, "summary", "") to rename the job "summary". Hold back customers' changes
// until hasMoved is true, or the copy can miss them. After a crash, the old jobs stay in charge until the copy is
// complete. After this step, do not roll back to a release without the check.
//
// Third, when hasMoved is true and the earlier executions of the old jobs have ended, delete the old jobs with
// DeleteOptions.DropTriggers. Then deploy a release without them and without the check, and finally delete the mark.
//
// The history stays with the old jobs, so After, MaxRuns and PreviousSuccess start anew. A SkipRun and the end time of
// a pause are not copied. If the whole old job is paused, move pauses each group.
func move(ctx context.Context, s *chronos.Scheduler, old iter.Seq2[chronos.GroupSchedule[[]byte], error]) error {
	if _, err := s.Get(ctx, "digest-moved"); !errors.Is(err, chronos.ErrNotFound) {
		return err // a second copy would undo what customers have changed since
	}
	for g, err := range old {
		if err == nil && g.Paused {
			err = s.PauseGroup(ctx, "digest", g.Group, "paused before the move")
		}
		if _, isDue := g.Schedule.Next(time.Now()); err == nil && isDue {
			_, err = s.Schedule(ctx, "digest", g.Group, g.Schedule, g.Payload)
		}
		if err != nil {
			return err
		}
	}
	_, err := s.Put(ctx, chronos.Job{ID: "digest-moved", Handler: "none"})
	return err
}

// oldJobs lists jobs such as "digest/4711" as schedules of groups.
func oldJobs(ctx context.Context, s *chronos.Scheduler) iter.Seq2[chronos.GroupSchedule[[]byte], error] {
	return func(yield func(chronos.GroupSchedule[[]byte], error) bool) {
		for j, err := range s.Jobs(ctx, nil) {
			id, isOld := strings.CutPrefix(j.ID, "digest/")
			g := chronos.GroupSchedule[[]byte]{Group: "customer/" + id, Schedule: j.Schedule.HashKey(j.ID), Payload: j.Payload, Paused: j.State.Paused}
			if (isOld || err != nil) && !yield(g, err) {
				return
			}
		}
	}
}

// movingService is a program that moves its customers to the job "digest".
type movingService struct {
	renames bool // they come from the job "summary", and not from a job each

	mu   sync.Mutex
	sent []string
}

func catchingUp(id string) chronos.Job {
	return chronos.Job{ID: id, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapQueue, Retry: chronos.Retry{MaxAttempts: 9}}
}

func (p *movingService) define(s *chronos.Scheduler) {
	send := func(ctx context.Context, x chronos.Execution, customer string) error {
		if customer == "flaky" && x.Attempt == 1 {
			return chronos.RetryAfter(3*time.Minute, rig.ErrBoom)
		}
		moved, err := hasMoved(ctx, s, x.Due)
		if err != nil || (x.Origin == chronos.OriginSchedule && moved != (x.Job == "digest")) {
			return err // the other job has this due time
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sent = append(p.sent, customer+x.Due.UTC().Format(" 15:04"))
		return nil
	}
	chronos.Define(s, catchingUp("digest"), send)
	chronos.Define(s, catchingUp("summary"), send)
	chronos.Define(s, catchingUp("move"), func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		old := oldJobs(ctx, s)
		if p.renames {
			old = s.Schedules(ctx, "summary", "")
		}
		return move(ctx, s, func(yield func(chronos.GroupSchedule[[]byte], error) bool) {
			for g, err := range old {
				_ = rig.Busy(25*time.Second)(ctx, chronos.Execution{}) // due times and kills fall into the copy
				if !yield(g, err) {
					return
				}
			}
		})
	})
}

// signUp stores a customer in the old way.
func (p *movingService) signUp(ctx context.Context, s *chronos.Scheduler, customer string, schedule chronos.Schedule) error {
	payload := fmt.Appendf(nil, "%q", customer)
	if p.renames {
		_, err := s.Schedule(ctx, "summary", "customer/"+customer, schedule.HashKey(customer), payload)
		if err == nil && customer == "paused" {
			err = s.PauseGroup(ctx, "summary", "customer/paused", "")
		}
		return err
	}
	job := catchingUp("digest/" + customer)
	job.Handler, job.Schedule, job.Payload = "digest", schedule, payload
	_, err := s.Put(ctx, job)
	if err == nil && customer == "paused" {
		err = s.Pause(ctx, job.ID, "")
	}
	return err
}

// sentInHalfAnHour returns the digests that the service sends, whatever happens from its second minute on.
func sentInHalfAnHour(t *testing.T, renames bool, happens func(t *testing.T, k *chronostest.Kit)) []string {
	p := &movingService{renames: renames}
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: p.define})
		for customer, text := range map[string]string{
			"busy": "* * * * *", "ended": "@at 2000-01-01T00:00:30Z", "flaky": "2,20 * * * *", "hashed": "H/7 * * * *", "paused": "* * * * *",
		} {
			if err := p.signUp(t.Context(), k.Scheduler(), customer, chronos.Cron(text)); err != nil {
				t.Fatal(err)
			}
		}
		k.Advance(time.Minute)
		happens(t, k)
		k.AdvanceTo(rig.At("00:30:30"))
		k.AssertNoFailures()
	})
	slices.Sort(p.sent)
	return p.sent
}

func TestRecipeMoveRunsEachDueTimeOnce(t *testing.T) {
	rig.PassesDays(t)
	for name, renames := range map[string]bool{"a job for each customer": false, "a renamed job": true} {
		want := sentInHalfAnHour(t, renames, func(*testing.T, *chronostest.Kit) {})
		if len(want) < 37 {
			t.Fatalf("%s sends only %q", name, want)
		}
		for when, killAfter := range map[string]time.Duration{"in the copy": 80 * time.Second, "after the mark": 140 * time.Second} {
			got := sentInHalfAnHour(t, renames, func(t *testing.T, k *chronostest.Kit) {
				if _, err := k.Scheduler().Trigger(t.Context(), "move", chronos.TriggerRequest{}); err != nil {
					t.Fatal(err)
				}
				k.Advance(killAfter)
				k.Kill("node-1")
				k.Advance(5 * time.Minute)
				k.Restart("node-1")
				k.RunNow("move", nil)
				k.AdvanceTo(rig.At("00:18:30"))
				for _, j := range k.Jobs() {
					if j.ID != "summary" && !strings.HasPrefix(j.ID, "digest/") {
						continue
					}
					if err := k.Scheduler().DeleteWith(t.Context(), j.ID, chronos.DeleteOptions{DropTriggers: true}); err != nil {
						t.Fatal(err)
					}
				}
			})
			rig.WantSame(t, name+", killed "+when, got, want)
		}
	}
}
