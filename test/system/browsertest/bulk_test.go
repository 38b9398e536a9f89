package browsertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// A reminder that was booked before the question, and starts after it, is not canceled in place of a stuck one.
func TestCancelOnlyWhatWasCounted(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"stuck": func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() },
	})
	s.put(chronos.Job{ID: "old", Handler: "stuck"}, chronos.Job{ID: "new", Handler: "stuck"})
	s.trigger("old", reminders(0, 2, time.Time{})...)
	s.must(s.PauseWith(t.Context(), "new", chronos.PauseOptions{HoldAll: true}))
	s.trigger("new", reminders(2, 4, time.Time{})...)
	s.reaches(2, chronos.Query{Stage: chronos.StageRunning})
	b.open(s.base, "executions?stage=running")
	b.has("#all", "Cancel all 2")
	b.click("#all")
	b.has("dialog", "Cancel 2 running executions?")
	s.must(s.Resume(t.Context(), "new"))
	s.reaches(4, chronos.Query{Stage: chronos.StageRunning})
	b.confirm()
	b.has("#bulk", "Canceled: 2 of 2")
	s.reaches(2, chronos.Query{Job: "old", Stage: chronos.StageOther})
	s.reaches(2, chronos.Query{Job: "new", Stage: chronos.StageRunning})
	b.quiet()
}

func TestHistoryHasRetriesWhileManyWait(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"mail": func(context.Context, chronos.Execution) error { return errors.New("the server is down") },
	})
	s.put(chronos.Job{ID: "mail", Handler: "mail", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, Max: time.Hour}})
	s.trigger("mail", reminders(0, 1, time.Time{})...)
	s.trigger("mail", reminders(1, 20, time.Now().Add(time.Hour))...)
	s.reaches(1, chronos.Query{Stage: chronos.StageRetrying})
	b.open(s.base, "jobs/mail")
	b.has("#history", "the server is down")
	b.wait("document.querySelectorAll('#history tbody tr').length === 1")
	b.quiet()
}

func TestRepairByPartOfError(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"fails": func(_ context.Context, x chronos.Execution) error { return errors.New(x.Note) },
	})
	s.put(chronos.Job{ID: "mail", Handler: "fails", Overlap: chronos.OverlapAllowAll})
	s.trigger("mail", chronos.TriggerRequest{Note: "send: status 503"}, chronos.TriggerRequest{Note: "status 503, busy"}, chronos.TriggerRequest{Note: "status 404"})
	s.reaches(3, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "executions?stage=failed")
	b.set("#text", "status 503")
	b.has("#found", "2 failed executions")
	b.lacks("#causes", "404")
	b.click("#all")
	b.has("dialog", "whose error contains “status 503”")
	b.confirm()
	b.has("#bulk", "Started again: 2 of 2")
	b.quiet()
}

func TestCancelSparesTheReminders(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	s.trigger("mail", reminders(0, 11, time.Time{})...)
	s.trigger("mail", reminders(11, 61, time.Now().Add(24*time.Hour))...)
	s.trigger("mail", chronos.TriggerRequest{Group: "order-1000", At: time.Now().Add(time.Hour)})
	b.open(s.base, "jobs/mail")
	b.button("Delete mail")
	b.has("#delete", "This cancels 62 unfinished executions: 11 are due and 51 are booked for later.")
	b.click("#delete [type=button]")

	b.visit("executions?group=order-1000")
	b.click("[data-key='group page']")
	b.button("Cancel unfinished work of order-1000")
	b.has("dialog", "1 is due and 1 is booked for later.")
	b.confirm()
	b.has("#toasts", "Canceled 1 execution")

	b.visit("executions?stage=waiting")
	b.click("#all")
	b.has("dialog", "10 are due and 51 are booked for later.")
	b.click(".choice + .choice input")
	b.has("#dialog-confirm", "Cancel 61 executions")
	b.click(".choice input")
	b.inspect("cancel", 760)
	b.confirm()
	b.has("#bulk", "Canceled: 10 of 10")
	b.click("#all")
	b.wait("document.querySelector('dialog strong')?.innerText === '51 are booked for later.'")
	b.quiet()
}
