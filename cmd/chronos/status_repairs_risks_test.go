package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// These tests follow the server's findings where a plain redrive would do harm, or would not help.

// alternative matches a line of advice that a person takes instead of the lines before it.
var alternative = regexp.MustCompile(`(?m)^  or .*\n`)

// firstChoice returns the repairs that a command prints, without their alternatives.
func (w *terminal) firstChoice(line string) []string {
	w.t.Helper()
	return printedRepair.FindAllString(alternative.ReplaceAllString(w.want(exitDone, strings.Fields(line)...), ""), -1)
}

func (l *logins) isRepaired() {
	l.t.Helper()
	l.s.Pass(troubles.EndsWithin)
	l.says(exitDone, "status", "Nothing needs attention")
}

func TestRepairOfCodesAfterAnOutage(t *testing.T) {
	for name, row := range map[string]struct{ old, recent int }{
		"one has expired": {1, 0}, "all have expired": {27, 0}, "some have expired": {27, 2}, "none has expired": {0, 2},
	} {
		for _, question := range []string{"status", "why codes"} {
			t.Run(name+"/"+question, func(t *testing.T) {
				inLogins(t, chronos.Job{Parallel: 4}, func(l *logins) {
					l.request(row.old, "old")
					l.s.Pass(10 * time.Hour)
					l.request(row.recent, "new")
					l.mend()
					l.follow(l.firstChoice(question))
					l.hasSent([]string{"new", "new"}[:row.recent]...)
					l.isRepaired()
				})
			})
		}
	}
}

func TestRepairThatIsFollowedTooLate(t *testing.T) {
	for name, row := range map[string]struct {
		job   chronos.Job
		codes int
	}{
		"one code":     {codes: 1},
		"many codes":   {codes: 27, job: chronos.Job{Parallel: 4}},
		"paused group": {codes: 1, job: chronos.Job{PauseGroupOnFailure: true}},
	} {
		for _, question := range []string{"status", "why codes", "why codes --group old0"} {
			t.Run(name+"/"+question, func(t *testing.T) {
				inLogins(t, row.job, func(l *logins) {
					l.request(row.codes, "old")
					early := l.firstChoice(question)
					if len(onlyRedrives(early)) == 0 {
						l.t.Fatalf("the advice has no redrive: %q", early)
					}
					l.s.Pass(10 * time.Hour)
					l.mend()
					l.follow(early)
					l.hasSent()
					l.follow(l.firstChoice("status"))
					l.hasSent()
					l.isRepaired()
				})
			})
		}
	}
}

// Twelve jobs of a kind share one finding.
func TestRepairOfAKindWithExpiredCodes(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		for i := range 12 {
			l.s.MustPut(chronos.Job{ID: fmt.Sprint("codes-", i), Expires: time.Hour})
		}
		fail := func(payload string, jobs int) {
			for i := range jobs {
				l.s.MustTrigger(fmt.Sprint("codes-", i), chronos.TriggerRequest{Payload: []byte(payload)})
			}
			l.s.Pass(time.Minute)
		}
		fail("old", 12)
		l.s.Pass(10 * time.Hour)
		fail("new", 2)
		l.mend()
		l.says(exitDone, "status", "--kind")
		l.follow(l.firstChoice("status"))
		l.hasSent("new", "new")
		l.isRepaired()
	})
}

func TestRepairOfAGroupBehindAnExpiredFailure(t *testing.T) {
	for _, question := range []string{"status", "why codes", "why codes --group old0", "paused-groups codes --group old0"} {
		t.Run(question, func(t *testing.T) {
			inLogins(t, chronos.Job{PauseGroupOnFailure: true}, func(l *logins) {
				l.request(1, "old")
				l.s.Pass(10 * time.Hour)
				l.s.MustTrigger("codes", chronos.TriggerRequest{Group: "old0", Payload: []byte("next")})
				l.s.Pass(10 * time.Minute)
				l.mend()
				l.says(exitDone, question, "!chronos redrive")
				l.follow(l.firstChoice(question))
				l.hasSent("next")
				l.isRepaired()
			})
		})
	}
}

func TestRepairOfWorkflowsThatWentOnAfterAFailedStep(t *testing.T) {
	for name, row := range map[string]struct {
		job    chronos.Job
		orders int
	}{
		"one":          {orders: 1},
		"many":         {orders: 16, job: chronos.Job{Parallel: 4}},
		"with Expires": {orders: 16, job: chronos.Job{Parallel: 4, Expires: 24 * time.Hour}},
		"paused group": {orders: 1, job: chronos.Job{PauseGroupOnFailure: true}},
	} {
		t.Run(name, func(t *testing.T) {
			troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
				var isUp atomic.Bool
				var charged, reserved atomic.Int32
				s.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
					time.Sleep(time.Second)
					if _, err := chronos.Step(ctx, "charge", func(context.Context) (int32, error) { return charged.Add(1), nil }); err != nil {
						return err
					}
					_, err := chronos.Step(ctx, "reserve", func(context.Context) (int32, error) {
						if !isUp.Load() {
							return 0, chronos.Permanent(troubles.ErrRefused)
						}
						return reserved.Add(1), nil
					})
					if err == nil {
						return nil
					}
					_, err = chronos.Step(ctx, "apologize", func(context.Context) (bool, error) { return true, nil })
					return errors.Join(errors.New("the order cannot be fulfilled"), err)
				})
				s.MustPut(row.job)
				for i := range row.orders {
					s.MustTrigger("job", chronos.TriggerRequest{Group: fmt.Sprint("order-", i)})
				}
				s.Pass(time.Minute)
				isUp.Store(true)
				w := terminalOf(s.T, s.Scheduler)
				w.width = 0
				for _, named := range []string{"!--failed-steps", "--failed-steps"} {
					w.says(exitDone, "status", named)
					w.says(exitDone, "why job", named)
					w.follow(w.firstChoice("status"))
					s.Pass(troubles.EndsWithin)
				}
				w.says(exitDone, "status", "Nothing needs attention")
				if int(charged.Load()) != row.orders || int(reserved.Load()) != row.orders {
					s.T.Errorf("of %d orders, %d are charged and %d reserved", row.orders, charged.Load(), reserved.Load())
				}
			})
		})
	}
}
