package browsertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// searches fails the test unless the page has searched payloads so often since interfere.
func (b *browser) searches(want int) {
	b.t.Helper()
	if n := eval[int](b, "window.met"); n != want {
		b.t.Errorf("the page has searched %d times, want %d", n, want)
	}
}

func TestMatchesOfAPayloadSearchFollowTheirState(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{Parallel: 4})
	s.payloads.Store(true)
	xs := s.trigger("book", reminders(10, 14, time.Time{})...)
	s.reaches(4, chronos.Query{Stage: chronos.StageFailed})
	mend()
	b.open(s.base, "cluster")
	b.interfere("payload=", "real(url, init)")
	b.visit("executions?payload=customer1")
	b.button("Run again " + xs[0].ID)
	b.confirm()
	b.has("#runs tr:has(.succeeded)", "customer10@")
	b.has("#found", "4 executions")

	b.click("[data-stage=failed]")
	b.has("#found", "3 failed executions")
	_, err := s.Redrive(t.Context(), xs[1].ID) // a colleague
	s.must(err)
	b.has("#former tr:has(.succeeded)", "customer11@")
	b.has("[data-stage=succeeded]", "2")
	b.searches(1)
	b.inspect("payload-followed", 900)

	b.click("#all")
	b.confirm()
	b.has("[data-stage=succeeded]", "4")
	b.visit(executionPage(xs[0].ID))
	b.visit("executions?payload=customer1") // as Back does
	b.has("#found", "4 executions")
	b.quiet()
}

func TestRowsOfVeryManyMatchesFollowTheirState(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.payloads.Store(true)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	s.trigger("mail", reminders(0, 120, time.Now().Add(time.Hour))...) // their IDs need several requests
	b.open(s.base, "executions?payload=example.com")
	b.has("#found", "120 executions")
	b.click("[data-key=more]")
	b.wait("document.querySelectorAll('#runs tbody tr').length === 120")

	s.trigger("mail", reminders(120, 520, time.Now().Add(time.Hour))...)
	b.click("#searched button")
	b.has("#found", "520 executions")
	b.has("#searched", "the numbers do not")
	b.interfere("payload=", "real(url, init)")
	s.must(s.Cancel(t.Context(), eval[string](b, "document.querySelector('#runs tbody a').dataset.key.slice(2)")))
	b.has("#runs tbody tr:first-child", "canceled")
	b.searches(0)
	b.quiet()
}

func TestPayloadSearchOutlastsALostRefresh(t *testing.T) {
	b := newBrowser(t)
	s := newFailedMails(t)
	s.payloads.Store(true)
	b.open(s.base, "cluster")
	b.interfere("error=", "new Promise(() => {})")
	b.visit("executions?payload=customer1@")
	b.has("#found", "1 execution")
	b.has("#in-errors", "Search errors for") // their count hangs
	b.interfere("among=", "Promise.reject(new TypeError())")
	b.click("[data-stage=failed]")
	b.has("[role=alert]", "Cannot reach the server")
	b.interfere("payload=", "real(url, init)")
	s.trigger("book", reminders(5, 6, time.Time{})...)
	b.has("#found", "1 failed execution")
	b.searches(0)
}

func TestSearchOffersMatchesInErrors(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"mail": func(_ context.Context, x chronos.Execution) error {
		if x.Attempt > 1 {
			return nil
		}
		return fmt.Errorf("550 no mailbox %s@example.com", map[string]string{"mail": "ada", "payroll": "boss"}[x.Job])
	}})
	for _, job := range []string{"mail", "payroll"} {
		s.put(chronos.Job{ID: job, Handler: "mail"})
		s.trigger(job, chronos.TriggerRequest{Payload: []byte(`{"customer": 1}`)})
	}
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed})

	b.open(s.refusing(func(a chronoshttp.Access) bool { return a.Job != "" && a.Job != "mail" }), "jobs")
	b.search("#search", "boss@example.com")
	b.click("#search-errors")
	b.has("#found", "0 executions")
	b.visit("")
	b.search("#find", "ada@example.com")
	b.has("#runs", "550 no mailbox ada@")

	s.payloads.Store(true)
	b.open(s.base, "executions?payload=eve@example.com")
	b.has("#in-errors", "No error has this text")
	b.has("#runs", "does not tell whether the work was done")
	b.lacks("main", "may be done")
	b.visit("")
	b.search("#find", "Ada@example.com")
	b.has("#in-errors", "Show 1 execution with this text in the error")
	b.onFirstScreen("#search-errors")
	b.inspect("error-offer", 800)
	b.click("#search-errors")
	b.click("#runs [data-key^=redrive]")
	b.confirm()
	b.has("#runs", "succeeded")
}

func TestRepairFilterHasAFailureThatHoldsItsGroup(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{PauseGroupOnFailure: true})
	s.trigger("book", chronos.TriggerRequest{Group: "ann"}, chronos.TriggerRequest{Group: "ann"})
	s.reaches(1, chronos.Query{Stage: chronos.StageFailed})
	mend()
	b.open(s.base, "cluster")
	b.interfere("/cluster", "real(url, init).then((r) => r.json()).then((st) => Response.json({ ...st, restored: { at: st.now, backup: st.now, complete: true, missed: 0, lost: 2 } }))")
	b.visit("executions?stage=failed&owed=true")
	b.has("#found", "1 failed execution")
	b.has("#not-owed", "2 unfinished executions lost")
	b.click("#all")
	b.confirm()
	s.reaches(2, chronos.Query{Stage: chronos.StageSucceeded})
	b.quiet()
}
