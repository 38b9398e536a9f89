package browsertest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/chronos-go/chronos"
)

// newBusyDay returns a scheduler whose lists all have several rows with equal links, and the ID of a failure.
func newBusyDay(t *testing.T) (*single, string) {
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"mail": func(_ context.Context, x chronos.Execution) error {
		return fmt.Errorf("the server %s: %w", x.Group, errors.New("550 the mailbox is full, and this error is so long that no row of a list has room for all of it, down to its last word"))
	}})
	s.payloads.Store(true)
	s.put(chronos.Job{ID: "mail", Handler: "mail", Parallel: 4, PauseGroupOnFailure: true}, chronos.Job{ID: "report", Handler: "mail", Schedule: nightlySchedule()},
		chronos.Job{ID: "digest", Handler: "digest"})
	var first string
	for _, group := range []string{"ann", "bob", "eve"} {
		item := chronos.TriggerRequest{Group: group, Payload: []byte(`{"to": "` + group + `@example.com"}`)}
		first = s.trigger("mail", item, item)[0].ID
		_, err := s.ScheduleAll(t.Context(), "digest", []chronos.GroupSchedule[[]byte]{{Group: group, Schedule: nightlySchedule()}})
		s.must(err)
	}
	s.reaches(3, chronos.Query{Stage: chronos.StageFailed})
	return s, first
}

// lostFocus gives the focus to each control of the page, draws each part around it anew, and lists those that lose it.
const lostFocus = `import('./assets/dom.js').then(({ swap }) => {
	const controls = () => [...document.querySelectorAll('main :is(a[href], button, input, select, summary, pre)')].filter((e) => e.checkVisibility());
	const main = document.querySelector('main'); const lost = [];
	for (let i = 0; i < controls().length; i++) {
		controls()[i].focus();
		swap(main, main.firstChild.cloneNode(true));
		if (document.activeElement !== controls()[i]) lost.push(controls()[i].outerHTML);
	}
	return controls().length ? lost : ['the page has no controls'];
})`

func TestEachControlKeepsTheFocus(t *testing.T) {
	b := newBrowser(t)
	s, failure := newBusyDay(t)
	b.open(s.base, "cluster")
	for _, page := range []string{"", "jobs", "jobs/mail", "jobs/digest", "executions", executionPage(failure), "groups", "groups/ann", "kinds/mail", "timeline", "week", "changes"} {
		b.visit(page)
		for _, control := range b.run(chromedp.Evaluate[[]string](lostFocus, chromedp.EvalAwaitPromise)) {
			t.Errorf("on the page %q, this loses the focus: %s", page, control)
		}
	}
}

func TestFocusStaysInItsRowOrGoesToTheNext(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	var ids []string // newest first
	add := func() {
		ids = append([]string{s.trigger("mail", reminders(len(ids), len(ids)+1, time.Now().Add(time.Hour))...)[0].ID}, ids...)
	}
	for range 4 {
		add()
	}
	row := func(id string) string { return fmt.Sprintf("#runs tr:has([data-key='x %s'])", id) }
	isOn := func(selector string) { t.Helper(); b.wait("document.activeElement.matches(" + quote(selector) + ")") }
	focus := func(selector string) { b.wait("(document.querySelector(" + quote(selector) + ").focus(), true)") }

	b.open(s.base, "executions?stage=waiting")
	focus(row(ids[2]) + " .jobcell a")
	add()
	b.has("#found", "5 waiting")
	isOn(row(ids[3]) + " .jobcell a")
	s.must(s.Cancel(t.Context(), ids[3]))
	isOn(row(ids[4]) + " th a")
	_, err := s.CancelAll(t.Context(), chronos.Query{Job: "mail"})
	s.must(err)
	isOn("#runs")

	add()
	b.visit("executions")
	focus(row(ids[0]) + " [data-key^=cancel]")
	s.must(s.Cancel(t.Context(), ids[0]))
	isOn(row(ids[0]) + " th a") // and not “Run again”, which has taken the place of the button
	b.quiet()
}
