package browsertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// repairButtons has, by code, the button that the link of a finding must lead to.
var repairButtons = map[chronos.FindingCode]string{
	"hung": "Cancel", "schedule-blocked": "Cancel", "parallel-full": "Cancel", "attempts-failing": "Retry now",
	"failing": "Dismiss", "dropped": "Dismiss", "paused": "Resume", "paused-by-failure": "Resume", "groups-paused": "Resume group",
	"overdue": "Run now", "capacity": "Pause", "group-behind": "Pause group",
}

func TestPageAgreesAboutEachTrouble(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	for some := range slices.Chunk(troubles.All, testlong.Size(5, 1)) {
		trouble := some[0]
		t.Run(trouble.Name, func(t *testing.T) {
			b.t = t
			play := st.start(t)
			var found []chronos.Finding
			play(func(s *troubles.Service) {
				trouble.Cause(s)
				var err error
				found, err = s.Findings(s.Ctx)
				s.Must(err)
			})
			if !eval[bool](b, "Boolean(document.querySelector('main'))") {
				b.open(st.base, "")
			}
			b.visit("")
			if trouble.Urgency == troubles.OnList {
				b.has("h1.listed", "No alarm. 1 entry on the list.")
				b.wait("!document.querySelector('#attention :is(.bad, .warn), .finding :is(.alarm, .missed)')")
			} else {
				b.has(map[troubles.Urgency]string{troubles.Red: "h1.bad", troubles.Yellow: "h1.warn"}[trouble.Urgency], "1 thing needs attention")
			}
			b.has(fmt.Sprintf("#attention [data-code=%s]", trouble.Code), found[0].Text)
			b.click("#attention summary")
			b.has("#attention", found[0].Repair)
			b.has("#attention", found[0].Error)
			if trouble.Job != "" {
				b.has("tr:has(.finding)", trouble.Job)
			}
			b.visit(eval[string](b, "document.querySelector('#attention li > a').hash.slice(2)"))
			if label := repairButtons[trouble.Code]; label != "" {
				b.has("main .buttons button", label)
			}
			if trouble.Code == "blocked" { // by an execution that waits for a retry, or has failed
				b.wait("['Retry now', 'Run again'].includes(document.querySelector('#remedy')?.innerText)")
			}
			play(func(s *troubles.Service) {
				trouble.Repair(s)
				s.Pass(troubles.EndsWithin)
			})
			b.visit("")
			b.has("h1", "All is well")
			b.wait("!document.querySelector('.finding')")
			b.quiet()
		})
	}
}

func TestListStandsBelowOtherFindings(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(troubles.BillsAndBounces)
	b.open(st.base, "")
	b.has("h1.warn", "1 thing needs attention")
	b.has("#attention ul:first-child .warn", "50 due times")
	b.has("#attention h2 + ul .listed", "4 executions of job mail")
	b.inspect("overview-list", 760)
	b.click("#attention li > a")
	b.click("#all")
	b.has("#dialog-confirm", "50")
	b.confirm()
	b.has("#bulk", "50 of 50")
	b.visit("")
	b.has("h1.listed", "No alarm. 1 entry on the list.")
	b.inspect("overview-no-alarm", 760)
	b.visit("jobs/mail")
	b.has("#attention .listed", "4 executions of job mail")
	b.has(".head", "4 unrepaired failures in 24 h")
	b.quiet()
}

func TestNightlyJobsAtNoon(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Job == "payout" && x.Due.Day() == 4 || x.Job == "sitemap" && x.Due.Day() == 2 {
				return errors.New("the bank answered 503")
			}
			return rig.Busy(time.Duration(len(x.Job))*7*time.Second)(ctx, x)
		})
		for i, id := range []string{"backup", "cleanup", "dunning", "exchange-rates", "invoices", "payout", "reindex", "report", "sitemap", "vacuum"} {
			s.MustPut(chronos.Job{ID: id, Handler: "h", Schedule: chronos.Cron(fmt.Sprintf("%d %d * * *", i%2*45, 1+i/2))})
		}
		s.Pass(84 * time.Hour)
	})
	b.open(st.base, "")
	for _, text := range []string{"payout", "failing", "03:45", "failed 8 h ago", "in 16 h"} {
		b.has("#scheduled tbody tr:first-child", text)
	}
	b.has("#scheduled tbody tr:nth-child(2)", "succeeded 11 h ago (")
	b.has("#scheduled tbody tr:nth-child(2)", ":42), took 42 s")
	b.wait("document.querySelectorAll('.runs .succeeded').length === 38 && document.querySelector('#kinds').hidden")
	b.has("[data-figure=work]", "9")
	b.inspect("overview-cron", 1000)
	b.quiet()
}

func TestRowsOfScheduledJobsInTrouble(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(rig.Busy(24 * time.Hour))
		s.MustPut(chronos.Job{ID: "sync", Handler: "h", Schedule: chronos.Cron("* * * * *")})
		s.MustPut(chronos.Job{ID: "backup", Handler: "h", Schedule: chronos.Cron("@daily")})
		s.Must(s.Pause(s.Ctx, "backup", ""))
		s.MustPut(chronos.Job{ID: "digest", Handler: "h"})
		for i := range 101 {
			_, err := s.Schedule(s.Ctx, "digest", fmt.Sprint("customer-", i), chronos.Cron("0 9 * * *"), nil)
			s.Must(err)
		}
		s.Pass(3 * time.Hour)
	})
	b.open(st.base, "")
	for job, texts := range map[string][]string{
		"sync": {"hung", "running, due 3 h ago"}, "backup": {"no run yet", "paused"}, "digest": {"101 group schedules", "in 6 h (", ") or sooner"},
	} {
		for _, text := range texts {
			b.has(fmt.Sprintf("#scheduled tr:has([data-key='job %s'])", job), text)
		}
	}
	b.quiet()
}

func TestFailedAttemptsShowWhileRetriesRemain(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error {
			if time.Since(rig.Epoch) >= 30*time.Minute {
				return troubles.ErrRefused
			}
			return nil
		})
		s.MustPut(chronos.Job{ID: "mail", Handler: "h", Parallel: 4, Retry: chronos.Retry{MaxAttempts: 9, Initial: time.Hour, Max: time.Hour, NoJitter: true}})
		for range 40 * 3 {
			s.MustTrigger("mail", chronos.TriggerRequest{})
			s.Pass(20 * time.Second)
		}
	})
	b.open(st.base, "")
	b.has(kindRow("h"), "3/min")
	b.has(kindRow("h"), "100 % 30 to retry")
	b.has("[data-figure=retry]", "30")
	b.inspect("overview-retries", 700)
	b.quiet()
}

func TestBrokenKindsHaveRowsUntilDismissed(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	for i := range 8 {
		id := fmt.Sprint("mail-", i)
		s.must(s.Handle(id, func(context.Context, chronos.Execution) error { return troubles.ErrRefused }))
		s.put(chronos.Job{ID: id, Handler: id})
		s.trigger(id, chronos.TriggerRequest{})
	}
	s.reaches(8, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "")
	b.wait("document.querySelectorAll('#kinds .finding').length === 8")
	b.click("#attention li > a")
	b.click("#runs [aria-label^=Dismiss]")
	b.confirm()
	b.has("#found", "0 failed executions")
	b.visit("executions?stage=failed")
	b.has("#runs", "failed, dismissed")
	b.click("#all")
	b.has("dialog", "1 of them was dismissed")
	b.has("#dialog-confirm", "Run 7 executions again")
	b.confirm()
	b.has("#bulk", "7 of 7")
	s.reaches(8, chronos.Query{Stage: chronos.StageFailed})
	b.has("#runs", "failed, dismissed")
	b.click("#dismiss-all")
	b.has("dialog", "Dismiss 7 failed executions?")
	b.confirm()
	b.has("#bulk", "Dismissed: 7 of 7")
	b.visit("")
	b.has("h1", "All is well")
	b.has("#marks", "Dismissed 7 executions, by ann")
	b.quiet()
}
