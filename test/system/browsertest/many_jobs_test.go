package browsertest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// interfere lets the page's requests for a part of an address end in a script, and counts them in window.met.
func (b *browser) interfere(part, script string) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`(() => { const real = window.realFetch ??= window.fetch; window.met = 0;
		window.fetch = (url, init) => { if (!url.includes(%s)) return real(url, init); window.met++; return %s; }; return true; })()`, quote(part), script))
}

func TestWeekOfManyJobs(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	jobs := make([]chronos.Job, 2100)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprint("customer/", i), Handler: "digest", Schedule: chronos.Cron(fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24))}
	}
	s.put(jobs...)
	b.open(s.base, "cluster")
	b.interfere("/simulate", `Promise.resolve(new Response('{"title": "Broken"}', { status: 500 }))`)
	b.visit("week")
	b.has("main [role=alert]", "Broken")
	eval[bool](b, "(document.querySelector('main [role=alert]').id = 'first', true)")
	s.put(chronos.Job{ID: "causes-an-event", Handler: "digest"})
	b.wait("document.querySelector('main [role=alert]:not(#first)')") // the page has been told to read again
	if n := eval[int](b, "window.met"); n != 1 {
		t.Errorf("the page has asked %d times", n)
	}
	eval[bool](b, "(window.fetch = window.realFetch, true)")
	b.click("main [role=alert] button")
	b.has("#sampled", "of 2,101 jobs")
	b.has("main [role=status]", "About 14,")
	b.lacks("main", "Broken")
	b.keep("week-sampled-light")
	b.visit("jobs?q=customer")
	b.has("[data-view=all]", "All 2,000+")
	b.has("#found", "the first 100 jobs")
	b.quiet()
}

func TestManyJobsOfAKindAreFolded(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"digest": func(context.Context, chronos.Execution) error { return errors.New("connection refused") },
	})
	jobs := []chronos.Job{{ID: "booking", Handler: "booking"}}
	for i := range 120 {
		jobs = append(jobs, chronos.Job{ID: fmt.Sprint("digest/", i), Handler: "digest", Retry: chronos.Retry{MaxAttempts: 1}})
	}
	s.put(jobs...)
	for i := 80; i < 100; i++ { // the last by name
		s.trigger(fmt.Sprint("digest/", i), chronos.TriggerRequest{})
	}
	s.reaches(20, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "")
	b.has(kindRow("digest"), "120 jobs")
	b.click(kindRow("digest") + " a")
	b.has("h1", "digest")
	b.click("#attention a[href*='stage=failed']")
	b.has("#all", "Run all 20 again")
	b.has(".listhead", "of the handler digest")
	b.visit("jobs")
	b.has("#list", "booking")
	b.lacks("#list", "digest/")
	b.inspect("folded", 800)
	b.click("[data-key='unfold digest']")
	b.has("#list tbody tr:first-child", "connection refused")
	b.has("#found", "100 of 120 jobs")
	b.quiet()
}

func TestSearchShowsTheExactMatchFirst(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	s.trigger("mail", chronos.TriggerRequest{Group: "customer-4711", At: time.Now().Add(time.Hour)})
	b.open(s.base, "jobs")
	b.set("#search", "4711")
	b.has("#results", "Group: customer-4711")
	b.click("#results a")
	b.has("[data-job=mail]", "1 unfinished execution")
	eval[bool](b, "(history.back(), true)")
	b.wait("document.querySelector('#search')?.value === '4711'")
	b.has("#results", "Group: customer-4711")

	b.interfere("/jobs", "new Promise(() => {})") // the list never comes
	b.set("#search", "mail")
	b.has("#results", "Open the job mail")
	b.lacks("#results", "4711")
	b.quiet()
}

func TestSlowAnswersLeaveNoPageBlank(t *testing.T) {
	const never = `new Promise(() => {})`
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	s.trigger("book", chronos.TriggerRequest{})
	s.reaches(1, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "cluster")
	b.interfere("/simulate", never)
	b.click("#nav [href='#/timeline']")
	b.click("main [href='#/timeline?view=week']")
	b.has("main [role=status]", "Counting")
	b.lacks("main", "Busiest minutes")
	b.interfere("/executions", never)
	b.says("location.hash = '#/plots'")
	b.has("#times", "1 attempt")
}

func TestPlotsListFewJobsAtFirst(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	for i := range 12 {
		id := fmt.Sprint("customer/", i)
		s.put(chronos.Job{ID: id, Handler: "book"})
		s.trigger(id, chronos.TriggerRequest{})
	}
	s.reaches(12, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.base, "plots")
	b.has("main", "It shows 10 of 12 jobs")
	b.click("main [data-key=more]")
	b.wait("document.querySelectorAll('main tbody tr').length === 12")
	b.quiet()
}

func TestListOfJobsReusesSlowFindings(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "h"}, chronos.Job{ID: "push", Handler: "h"})
	b.open(s.base, "changes")
	b.interfere("/findings", `new Promise((done) => setTimeout(done, 300, Response.json({ items: [{ code: 'hung', severity: 'critical', subject: { job: 'mail' } }] })))`)
	b.visit("jobs")
	b.set("#search", "mail")
	b.lacks("#list", "push")
	b.has("#list", "alarm: hung")
	if n := eval[int](b, "window.met"); n != 1 {
		t.Errorf("the page has asked %d times", n)
	}
	b.quiet()
}
