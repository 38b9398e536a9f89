package browsertest

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

func TestSearchLeadsStraightToAPage(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "invoice", "mail")
	x := s.trigger("mail", chronos.TriggerRequest{Key: "once"}, chronos.TriggerRequest{Key: "twice"}, chronos.TriggerRequest{Key: "both", Group: "both"})[0]
	s.trigger("invoice", chronos.TriggerRequest{Key: "twice"})
	s.must(s.PauseGroup(t.Context(), "mail", "a/b?c", ""))
	b.open(s.base, "")
	for page, field := range map[string]string{"": "#find", "jobs": "#search"} {
		for _, c := range [][3]string{
			{"ann", "h1", "Group ann"}, {"a/b?c", "[data-job=mail]", "paused"}, {"once", ".facts", x.ID}, {x.ID, ".facts", "once"}, {"twice", "#found", "2 executions"},
			{"mail", ".crumbs", "Jobs / mail"}, {"both", "#results", "Open the group both"},
		} {
			b.visit(page)
			b.search(field, c[0])
			b.has(c[1], c[2])
			b.lacks("main", "No matching jobs")
		}
	}
	b.quiet()
}

// newFailedMails returns a scheduler in which the mails to three customers have failed.
func newFailedMails(t *testing.T) *single {
	s, _ := newBank(t, chronos.Job{})
	s.trigger("book", reminders(0, 3, time.Time{})...)
	s.reaches(3, chronos.Query{Stage: chronos.StageFailed})
	return s
}

func TestPayloadSearchNeedsTheRight(t *testing.T) {
	b := newBrowser(t)
	s := newFailedMails(t)
	b.open(s.base, "")
	b.interfere("payload=", "real(url, init)")
	b.wait("!document.querySelector('#find').placeholder.includes('payload')")
	b.search("#find", "customer1@example.com")
	b.has("#list", "No matching jobs")
	b.lacks("main", "payload")
	b.visit("executions")
	b.wait("!document.querySelector('#payload') && window.met === 0")
	b.quiet()

	b.visit("executions?stage=failed&payload=customer1@") // from a colleague
	b.has("[role=alert]", "you may not do this (payload)")
	b.wait("!document.querySelector('#all, #runs tr')")
}

func TestPayloadSearchNamesWhatItLeavesOut(t *testing.T) {
	b := newBrowser(t)
	s := newFailedMails(t)
	s.put(chronos.Job{ID: "payroll", Handler: "h"})
	s.trigger("payroll", reminders(7, 8, time.Time{})...)
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s.Scheduler, Logger: quiet, AllowPayloads: true, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if a.Action == chronoshttp.ActionPayload && a.Job == "payroll" {
			return "", chronoshttp.ErrUnauthenticated
		}
		return "ann", nil
	}})
	s.must(err)
	server := httptest.NewServer(h)
	defer server.Close()
	defer h.Close()
	b.open(server.URL+"/", "")
	b.search("#find", "customer7@")
	b.has("#searched", "Some jobs were not searched")
	b.has("#runs", "Chronos drops the payload of an item that has succeeded")
	b.has("#runs", "its group or its key")
	b.inspect("payload-none", 800)

	b.visit("executions?stage=failed&payload=customer1@")
	b.has("#searched", "Some jobs were not searched")
	b.click("#dismiss-all")
	b.has("dialog", "Some jobs were not searched")
	b.confirm()
	b.has("#bulk .warn", "Dismissed: 1 of 1 execution. Some jobs were not searched")
	b.quiet()
}

func TestBulkActionKeepsThePayloadText(t *testing.T) {
	b := newBrowser(t)
	s := newFailedMails(t)
	s.payloads.Store(true)
	b.open(s.base, "jobs?q=customer1@")
	b.click("#search-payloads")
	b.has("#found", "1 execution")
	b.has("#searched", "An item that has succeeded keeps no payload")
	b.click("[data-stage=waiting]")
	b.has("#runs", "Other executions have this text")
	b.click("[data-stage=failed]")
	b.click("#dismiss-all")
	b.has("dialog", "Dismiss 1 failed execution?")
	b.has("dialog", "whose payload contains “customer1@”")
	b.confirm()
	b.has("#bulk", "Dismissed: 1 of 1")
	b.wait("![document.title, location.pathname, location.search, JSON.stringify(localStorage)].join().includes('customer1')")
	for x, err := range s.Executions(t.Context(), chronos.Query{}) {
		if err != nil || x.Dismissed != (x.Key == "reminder-1") {
			t.Errorf("%s: dismissed is %v, %v", x.Key, x.Dismissed, err)
		}
	}
	b.quiet()
}

func TestPayloadSearchRunsOnlyOnRequest(t *testing.T) {
	b := newBrowser(t)
	s := newFailedMails(t)
	s.payloads.Store(true)
	b.open(s.base, "executions?stage=failed")
	b.interfere("payload=", "((window.asked ??= []).push({ url, signal: init.signal }), url.includes('slow') ? new Promise(() => {}) : real(url, init))")
	b.run(chromedp.SendKeys(chromedp.CSS("#payload"), "slow"))
	s.trigger("book", reminders(3, 4, time.Time{})...)
	b.has("#found", "4 failed executions")
	b.wait("window.met === 0")
	b.keys(kb.Enter)
	b.has("#searching", "Searching")
	b.wait("!document.querySelector('#all').checkVisibility()") // it would act on all four

	b.set("#payload", "customer1@")
	b.has("#found", "1 failed execution")
	b.wait("asked.every(({ url, signal }) => signal.aborted === url.includes('slow'))")
	b.says("import('./assets/executions.js').then(async ({ executionsPage }) => { const page = executionsPage(); await page.update(); window.met = 0; await page.update(); return ''; })") // as after an event
	if n := eval[int](b, "window.met"); n > 0 {
		t.Errorf("a refresh has searched %d times", n)
	}
	b.quiet()
}

func TestGroupsWithOddNames(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail")
	const odd = " ../a b?c=d#e%2F&+ "
	for _, group := range []string{odd, "100%"} {
		s.trigger("mail", chronos.TriggerRequest{Group: group, At: time.Now().Add(time.Hour)})
	}
	b.open(s.base, "jobs?q=c%3Dd")
	b.click("#results .notice a")
	b.click("#end-all")
	b.confirm()
	s.reaches(1, chronos.Query{Group: odd, Stage: chronos.StageOther})
	b.visit("groups/100%") // as a person types it
	b.has("[data-job=mail]", "1 unfinished execution")
	b.quiet()
}
