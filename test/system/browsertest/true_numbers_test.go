package browsertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// enqueueNumbered adds n items whose notes are their numbers.
func enqueueNumbered(s *troubles.Service, job string, n int, group func(int) string) {
	for i := range n {
		s.MustTrigger(job, chronos.TriggerRequest{Note: fmt.Sprint(i), Payload: []byte("{}"), Group: group(i)})
	}
}

func noGroup(int) string { return "" }

func handleJob(s *troubles.Service, job chronos.Job, h chronos.Handler) {
	job.Handler = job.ID
	s.Must(s.Handle(job.ID, h))
	s.MustPut(job)
}

func refuseAll(context.Context, chronos.Execution) error { return troubles.ErrRefused }

func rowOfKind(name string) string { return "#kinds tr:has([data-key='kind " + name + "'])" }

func TestSharesCountEachAttempt(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		for job, wait := range map[string]func(context.Context) error{
			"sleeps":  func(ctx context.Context) error { return chronos.Sleep(ctx, "rest", time.Hour) },
			"snoozes": func(context.Context) error { return chronos.RetryAfter(time.Hour, nil) },
			"signal":  func(ctx context.Context) error { _, err := chronos.Await[string](ctx, "paid", time.Hour); return err },
		} {
			handleJob(s, chronos.Job{ID: job, Parallel: 4}, func(ctx context.Context, x chronos.Execution) error {
				if x.Note == "0" {
					return troubles.ErrRefused
				}
				return wait(ctx)
			})
			enqueueNumbered(s, job, 10, noGroup)
		}
		handleJob(s, chronos.Job{ID: "retries", Parallel: 4, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, Max: time.Hour, NoJitter: true}}, func(_ context.Context, x chronos.Execution) error {
			if x.Note < "2" {
				return troubles.ErrRefused
			}
			return chronos.RetryAfter(time.Hour, nil)
		})
		enqueueNumbered(s, "retries", 10, noGroup)
		s.Pass(time.Minute)
	})
	b.open(st.base, "")
	for _, kind := range []string{"sleeps", "snoozes", "signal"} {
		b.has(rowOfKind(kind), "10 %")
		b.lacks(rowOfKind(kind), "to retry")
	}
	b.has(rowOfKind("retries"), "20 % 2 to retry")
	b.visit("kinds/retries")
	b.has("#state", "2 wait for a retry")
	b.has("#state", "8 postponed")
	b.wait("!document.querySelector('[data-figure=retry]').href") // no list has the attempts that it counts
	b.visit("executions?kind=retries&stage=retrying")
	b.has("#found", "2 retrying executions")
	b.quiet()
}

func TestButtonsNameWhatTheyChange(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		handleJob(s, chronos.Job{ID: "mail", Parallel: 4}, refuseAll)
		enqueueNumbered(s, "mail", 14, noGroup)
		handleJob(s, chronos.Job{ID: "codes", Parallel: 4, Expires: time.Hour}, refuseAll)
		enqueueNumbered(s, "codes", 3, noGroup)
		s.Pass(2 * time.Hour)
		enqueueNumbered(s, "codes", 2, noGroup)
		_, err := s.DismissAll(s.Ctx, chronos.Query{Job: "mail", Limit: 13})
		s.Must(err)

		handleJob(s, chronos.Job{ID: "sync", Parallel: 4, Retry: chronos.Retry{MaxAttempts: 9, Initial: time.Hour, Max: time.Hour, NoJitter: true}}, refuseAll)
		enqueueNumbered(s, "sync", 3, func(i int) string { return fmt.Sprint("held-", i) })
		s.Pass(30 * time.Minute)
		enqueueNumbered(s, "sync", 2, noGroup)
		s.Pass(time.Second)
		for i := range 3 {
			s.Must(s.PauseGroup(s.Ctx, "sync", fmt.Sprint("held-", i), ""))
		}
		s.Pass(31 * time.Minute)
		enqueueNumbered(s, "codes", 2, noGroup)
		s.Pass(time.Second)
	})
	b.open(st.base, "")
	b.click("#attention li:has([data-key*='\"mail\"']) > a")
	b.has("#found", "1 failed execution")
	b.visit("executions?job=mail&stage=failed")
	b.click("#all")
	b.has("#dialog-title", "Run some of 14 failed executions again?")
	b.click(dismissButton)
	for _, c := range []struct{ page, button, label, question string }{
		{"job=mail&stage=failed", "#all", "Run 1 of 14 again", "Run 1 execution again"},
		{"job=codes&stage=failed", "#all", "Run 2 of 7 again", "Run 2 executions again"},
		{"job=sync&stage=retrying", "#retry-all", "Retry 2 of 5 now", "Retry 2 executions now"},
		{"job=sync&stage=retrying", "#all", "Cancel all 5", "Cancel 5 executions"},
	} {
		b.visit("executions?" + c.page)
		b.has(c.button, c.label)
		b.click(c.button)
		b.has("#dialog-confirm", c.question)
		b.confirm()
		b.wait("document.querySelector('#bulk .good')")
	}
	b.quiet()
}
