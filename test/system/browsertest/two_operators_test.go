package browsertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// In these tests, Bob acts while Ann's question is open.

func TestTwoOperatorsOnJobs(t *testing.T) {
	l := newBadLine(t, nil)
	bob := chronos.WithActor(t.Context(), "bob")
	report := chronos.Job{ID: "report", Handler: "h", Schedule: chronos.Cron("0 0 1 1 *")}
	l.s.put(report)
	skip := func() { l.s.must(l.s.SkipRun(bob, "report", l.job("report").State.NextDue)) }
	skip()
	l.open(l.base, "jobs/report")

	l.click("[data-key='skip report']")
	l.confirm()
	l.says("good", "report runs at its next due time")
	l.has("[data-key='skip report']", "Skip next run")
	l.click("[data-key='skip report']")
	l.confirm()
	l.has("[data-key='skip report']", "Do not skip")
	l.click("[data-key='skip report']")
	l.s.must(l.s.Pause(bob, "report", "migration"))
	l.click(confirmButton)
	l.has("dialog .wrong", "paused by bob (migration). It stays paused")
	l.wantPaused("report", true)
	l.click(dismissButton)

	l.button("Resume report")
	l.has("dialog", "paused by bob (migration)")
	l.s.must(l.s.Pause(chronos.WithActor(bob, "carl"), "report", "audit"))
	l.click(confirmButton)
	l.has("dialog .wrong", "by carl (audit)")
	l.wantPaused("report", true)
	l.keep("overtaken-light")
	l.click(anywayButton)
	l.says("good", "Resumed report")

	l.button("Pause report")
	l.set("#dialog-until", time.Now().Add(48*time.Hour).Format("2006-01-02T15:04"))
	l.s.must(l.s.Pause(bob, "report", ""))
	l.confirm()
	l.says("warn", "stays paused until somebody resumes it")
	l.s.must(l.s.Resume(bob, "report"))

	save := func(description string) {
		report.Description = description
		_, err := l.s.Put(bob, report)
		l.s.must(err)
	}
	save("second")
	l.button("Roll back to version 1")
	save("third")
	l.click(confirmButton)
	l.has("dialog .wrong", "bob has saved version 3")
	if got := l.job("report").Description; got != "third" {
		t.Errorf("the description is %q", got)
	}
	l.click(anywayButton)
	l.says("good", "version 4")

	l.button("Run for past times report")
	l.set("#backfill [name=from]", time.Now().AddDate(-1, 0, 0).Format("2006-01-02T15:04"))
	l.has("#backfill [type=submit]", "Run 1 due time")
	report.Schedule = chronos.Cron("0 0 1 * *")
	save("monthly")
	l.click("#backfill [type=submit]")
	l.has("#backfill .wrong", "the due times have changed")
	l.has("#backfill [type=submit]", " due times")
	l.s.reaches(0, chronos.Query{Job: "report"})
	l.click(dismissButton)

	// Of five selected jobs, Ann resumes one.
	skip()
	for _, id := range []string{"a", "b", "forbidden", "late"} {
		l.s.put(chronos.Job{ID: id, Handler: "h"})
		if id != "late" {
			l.s.must(l.s.Pause(bob, id, ""))
		}
	}
	l.refuses.Store(new(func(a chronoshttp.Access) bool { return a.Job == "forbidden" && a.Action != chronoshttp.ActionRead }))
	l.visit("jobs")
	l.click("#select-all")
	l.button("Resume selected jobs")
	l.has("dialog", "Resume 3 jobs?")
	l.s.must(errors.Join(l.s.Resume(bob, "b"), l.s.Pause(bob, "late", "")))
	l.click(confirmButton)
	l.has("dialog .wrong", "forbidden: you may not")
	l.click(dismissButton)
	l.says("warn", "Resumed 1 job; 2 not paused; 1 failed (forbidden); 1 still paused")
	l.wantPaused("late", true)
	if l.job("report").State.SkipDue.IsZero() {
		t.Error("the resume has taken back the skip of a job that was not paused")
	}
}

func TestTwoOperatorsOnExecutions(t *testing.T) {
	finish := make(chan struct{})
	l := newBadLine(t, map[string]chronos.Handler{
		"waits": func(ctx context.Context, _ chronos.Execution) error {
			select {
			case <-finish:
			case <-ctx.Done():
			}
			return ctx.Err()
		},
		"fails": func(context.Context, chronos.Execution) error { return errors.New("no stock") },
	})
	bob := chronos.WithActor(t.Context(), "bob")
	l.s.put(chronos.Job{ID: "waits", Handler: "waits"}, chronos.Job{ID: "fails", Handler: "fails"})
	id := l.s.trigger("waits", chronos.TriggerRequest{})[0].ID
	l.open(l.base, "jobs/waits")
	l.button("Cancel " + id)
	close(finish)
	l.s.reaches(1, chronos.Query{Stage: chronos.StageSucceeded})
	l.confirm()
	l.says("warn", "has ended as succeeded")

	id = l.s.trigger("waits", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})[0].ID
	l.button("Change time " + id)
	_, err := l.s.MoveTrigger(bob, id, time.Now().Add(9*time.Hour))
	l.s.must(err)
	l.click("#move [type=submit]")
	l.has("#move .wrong", "Its time was changed")
	l.click(dismissButton)
	l.button("Cancel " + id)
	l.s.must(l.s.Cancel(bob, id))
	l.confirm()
	l.says("warn", "bob has already canceled")

	id = l.s.trigger("fails", chronos.TriggerRequest{})[0].ID
	failed := chronos.Query{ID: id, Stage: chronos.StageFailed}
	l.visit("jobs/fails")
	l.button("Dismiss " + id)
	_, err = l.s.RedriveWith(bob, id, chronos.RedriveOptions{})
	l.s.must(err)
	l.s.reaches(1, failed)
	l.click(confirmButton)
	l.has("dialog .wrong", "It has run again meanwhile")
	l.click(dismissButton)

	l.visit("jobs/fails")
	l.button("Run again " + id)
	l.has("dialog[open]", id)
	_, err = l.s.DismissAll(bob, failed)
	l.s.must(err)
	l.click(confirmButton)
	l.has("dialog .wrong", "bob has dismissed it meanwhile")
	l.click(anywayButton)
	l.has(".toast", id)
}
