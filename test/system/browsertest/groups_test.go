package browsertest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// newBank returns a scheduler with a job "book", which fails until mend is called.
func newBank(t *testing.T, j chronos.Job) (s *single, mend func()) {
	var mended atomic.Bool
	s = newSingle(t, chronos.Options{}, map[string]chronos.Handler{"book": func(context.Context, chronos.Execution) error {
		if !mended.Load() {
			return errors.New("the bank is down")
		}
		return nil
	}})
	j.ID, j.Handler = "book", "book"
	s.put(j)
	return s, func() { mended.Store(true) }
}

func TestPausedGroups(t *testing.T) {
	const odd = " <b>../x</b>\ny "
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{PauseGroupOnFailure: true, Parallel: 4})
	for _, group := range []string{"ann", "ann", odd, odd} {
		s.trigger("book", chronos.TriggerRequest{Group: group})
	}
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed})
	for n := range 9 {
		s.must(s.PauseGroup(t.Context(), "book", fmt.Sprint("tenant-", n), "moves"))
	}
	mend()
	b.open(s.base, "jobs/book")
	b.has(".head", "11 groups paused")
	b.has("#paused-groups", "An execution has failed: the bank is down")
	b.has("#paused-groups", "<b>../x</b>")
	b.inspect("paused-groups", 1300)
	b.button("Next paused groups")
	b.button("Resume group tenant-8")
	b.confirm()
	b.has("#paused-groups", "10 paused groups")

	b.button("Run the failure again in ann")
	b.confirm()
	s.reaches(2, chronos.Query{Group: "ann", Stage: chronos.StageSucceeded})
	b.has("#paused-groups", "9 paused groups")

	b.button("Pause a group of book")
	b.click("#dialog-confirm")
	b.has("dialog", "group is empty")
	b.set("#dialog-group", "bob")
	b.set("#dialog-note", "disputed")
	b.confirm()
	b.has("#paused-groups", "Paused by ann: disputed")

	b.visit("executions?job=book&group=" + url.QueryEscape(odd))
	b.set("#ended", "24h") // the name must survive the form
	b.has("#found", "1 execution")
	b.has("#group-state .chip", "paused")
	b.inspect("paused-group", 900)
	b.click(`#group-state button[aria-label^="Cancel unfinished work"]`)
	b.has("dialog", "Cancel 1 unfinished execution of this group?")
	b.confirm()
	s.reaches(1, chronos.Query{Group: odd, Stage: chronos.StageOther})
	b.click(`#group-state button[aria-label^="Resume group"]`)
	b.has("dialog", "without its failed work")
	b.confirm()
	b.has("#group-state", "Pause group")
	if said := unexpected(b.complaints(), "status of 400"); len(said) > 0 {
		t.Error(said)
	}
}

func TestRetryNow(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{Parallel: 4, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}})
	xs := s.trigger("book", make([]chronos.TriggerRequest, 3)...)
	s.reaches(3, chronos.Query{Stage: chronos.StageRetrying})
	mend()
	b.open(s.base, "jobs/book")
	b.button("Retry now " + xs[1].ID)
	b.confirm()
	s.reaches(1, chronos.Query{Stage: chronos.StageSucceeded})
	b.click(`[data-key="retries"]`)
	b.has("#found", "2 retrying executions")
	b.inspect("retries", 900)
	b.click("#retry-all")
	b.has("dialog", "Retry 2 retrying executions now?")
	b.confirm()
	b.has("#bulk", "Due now: 2 of 2")
	s.reaches(3, chronos.Query{Stage: chronos.StageSucceeded})
	b.quiet()
}

func TestRedriveDoesNotPromiseReplacedExecutions(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	s.trigger("book", reminders(0, 3, time.Time{})...)
	s.reaches(3, chronos.Query{Stage: chronos.StageFailed})
	s.trigger("book", chronos.TriggerRequest{Group: reminders(0, 1, time.Time{})[0].Group, Replace: true, At: time.Now().Add(time.Hour)})
	b.open(s.base, "executions?stage=failed")
	b.has("#all", "Run the other 2 again")
	b.click("#all")
	b.has("dialog", "Run 2 failed executions again?")
	b.confirm()
	b.has("#bulk", "Started again: 2 of 2")
	b.quiet()
}

func TestSearchLeadsToThePauseOfAGroup(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}})
	s.trigger("book", chronos.TriggerRequest{Group: "customer-4711"})
	s.reaches(1, chronos.Query{Stage: chronos.StageRetrying})
	b.open(s.base, "jobs?q=4711")
	b.click("[data-key='group customer-4711']")
	b.button("Pause group customer-4711")
	b.confirm()
	b.has("[data-job=book]", "Paused by ann")

	s.put(chronos.Job{ID: "mail", Handler: "nobody"})
	s.trigger("mail", chronos.TriggerRequest{Group: "customer-4711"})
	b.has("#runs", "mail")
	b.has("[data-job=mail]", "Pause group")
	b.has("[data-job=book]", "Resume group")
	b.quiet()
}
