package browsertest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// single is one running scheduler, and the address of its dashboard.
type single struct {
	*chronos.Scheduler
	t        *testing.T
	base     string
	payloads atomic.Bool // who asks may read them
}

func newSingle(t *testing.T, o chronos.Options, handlers map[string]chronos.Handler) *single {
	t.Helper()
	o.InMemory, o.Logger, o.Node, o.DrainTimeout = o.Dir == "", quiet, "node-1", 100*time.Millisecond
	s, err := chronos.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	one := &single{Scheduler: s, t: t}
	for name, h := range handlers {
		one.must(s.Handle(name, h))
	}
	go func() { _ = s.Run(context.Background()) }()
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Logger: quiet, AllowPayloads: true, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if a.Action == chronoshttp.ActionPayload && !one.payloads.Load() {
			return "", io.EOF
		}
		return "ann", nil
	}})
	one.must(err)
	server := httptest.NewServer(h)
	t.Cleanup(func() {
		h.Close()
		server.CloseClientConnections()
		server.Close()
	})
	one.base = server.URL + "/"
	return one
}

func (s *single) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *single) put(jobs ...chronos.Job) {
	s.t.Helper()
	_, err := s.PutAll(s.t.Context(), jobs)
	s.must(err)
}

func (s *single) trigger(job string, requests ...chronos.TriggerRequest) []chronos.Execution {
	s.t.Helper()
	xs, err := s.TriggerAll(s.t.Context(), job, requests)
	s.must(err)
	return xs
}

// reaches waits until a query selects so many executions.
func (s *single) reaches(want int, q chronos.Query) {
	s.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		n, err := s.CountExecutions(s.t.Context(), q)
		if n == want {
			return
		}
		if err != nil || time.Now().After(end) {
			s.t.Fatalf("%+v selects %d (%v), want %d", q, n, err, want)
		}
	}
}

var attemptLog = slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }))

func executionPage(id string) string { return "executions/" + url.PathEscape(id) }

// reminders returns a trigger for each of some orders.
func reminders(from, to int, at time.Time) (all []chronos.TriggerRequest) {
	for n := from; n < to; n++ {
		all = append(all, chronos.TriggerRequest{
			Group: fmt.Sprint("order-", 1000+n), Key: fmt.Sprint("reminder-", n), At: at, Payload: fmt.Appendf(nil, `{"to": "customer%d@example.com"}`, n),
		})
	}
	return all
}

// TestIncident: the mail server was down for 60 of 250 reminders, and later ones succeeded.
func TestIncident(t *testing.T) {
	b := newBrowser(t)
	var down atomic.Bool
	var sent atomic.Int64
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"work": func(context.Context, chronos.Execution) error { return nil },
		"mail": func(ctx context.Context, x chronos.Execution) error {
			attemptLog.InfoContext(ctx, "sending a reminder", "order", x.Group)
			if down.Load() {
				return fmt.Errorf("%s: dial tcp 10.0.4.7:25: connection refused", x.Group)
			}
			sent.Add(1)
			return nil
		},
	})
	s.put(chronos.Job{ID: "mail/reminder", Description: "Reminds of an open invoice", Handler: "mail"}, chronos.Job{ID: "backup", Handler: "work", Schedule: chronos.Every(24 * time.Hour)})
	var failed chronos.Execution
	for i, span := range [][2]int{{0, 100}, {100, 160}, {160, 250}} {
		down.Store(i == 1)
		if xs := s.trigger("mail/reminder", reminders(span[0], span[1], time.Time{})...); i == 1 {
			failed = xs[7]
		}
		s.reaches(0, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}})
	}
	s.trigger("mail/reminder", reminders(250, 550, time.Now().Add(48*time.Hour))...)

	b.look(1280, 900, "light")
	b.open(s.base, "jobs")
	b.has("button[data-view=failing]", "Failing 1")
	b.has("#list tbody tr:first-child", "succeeded")
	b.has("#list tbody tr:first-child", "connection refused")
	b.set("#search", failed.Group)
	b.click("#results a[data-key^=group]")
	b.wait("document.querySelectorAll('#runs tbody tr').length === 1")
	b.click("#runs tbody th a")
	b.has("main", failed.Key)
	b.has("main", "sending a reminder")
	b.has("main", "Config.AllowPayloads")
	b.lacks("main", "customer107@")
	s.payloads.Store(true)
	b.open(s.base, executionPage(failed.ID))
	b.has("main", "customer107@example.com")
	b.inspect("execution-payload", 900)
	b.visit("jobs/mail%2Freminder")
	b.has("#attention", "60 executions of job mail/reminder")
	b.has(".head", "60 unrepaired failures in 24 h")
	b.has("#history", "succeeded") // not hidden by what waits
	b.wait("document.querySelector('#history').getBoundingClientRect().top < 400")
	b.inspect("job-failures", 1300)

	b.visit("jobs")
	b.has("#list", "60 unrepaired failures")
	b.click("a.unrepaired") // the first click
	b.has(".causes", "60\n*: dial tcp *:25: connection refused")
	for stage, n := range map[string]string{"waiting": "300", "running": "0", "retrying": "0", "failed": "60", "succeeded": "190"} {
		b.wait(fmt.Sprintf("document.querySelector('[data-stage=%s] .value').innerText === '%s'", stage, n))
	}
	b.inspect("executions", 900)
	b.click("#all") // the second
	b.has("dialog", "Run 60 failed executions again?")
	b.keep("redrive-light")
	b.confirm() // the third
	b.has("#bulk", "60 of 60")
	b.has("[data-stage=succeeded]", "250")
	b.has("#found", "0 failed executions")
	b.visit("jobs")
	b.has("button[data-view=failing]", "Failing 0")
	if sent.Load() != 250 {
		t.Errorf("%d reminders were sent", sent.Load())
	}

	// Without a mouse, cancel those that wait. One that comes after the question stays.
	b.visit("executions")
	b.tabTo("Waiting\n300")
	b.keys(kb.Enter)
	b.has("#all", "Cancel all 300")
	b.tabTo("Cancel all 300")
	b.keys(kb.Enter)
	b.has("dialog", "Cancel 300 waiting executions?")
	late := s.trigger("mail/reminder", reminders(550, 551, time.Now().Add(time.Hour))...)
	b.tabTo("Cancel 300 executions")
	b.keys(kb.Enter)
	b.has("#bulk", "Canceled: 300 of 300")
	b.has("#runs", late[0].Group)
	b.quiet()
}

// TestTextStaysText has markup in everything that users write.
func TestTextStaysText(t *testing.T) {
	const markup = `<b id="planted">"a&b"</b> #?/%`
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{"h": func(ctx context.Context, x chronos.Execution) error {
		attemptLog.InfoContext(ctx, markup)
		chronos.SetOutput(ctx, []byte(markup))
		return fmt.Errorf("%s", x.Note)
	}})
	s.payloads.Store(true)
	s.put(chronos.Job{ID: "job", Handler: "h", Description: markup})
	xs := s.trigger("job", chronos.TriggerRequest{Group: markup, Key: markup, Note: markup, Payload: []byte(markup)}, chronos.TriggerRequest{Group: "other", Note: "another error"})
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed})
	isText := func(selector string) {
		t.Helper()
		b.has(selector, markup)
		b.wait("!document.querySelector('#planted')")
	}
	b.open(s.base, "jobs/job")
	isText("#history")
	b.visit(executionPage(xs[0].ID))
	isText("pre[aria-label=Payload]")
	b.click("a[data-key=group]")
	isText("h1")
	b.click("#runs .links a")
	isText(".listhead")
	b.has("#found", "1 execution")
	b.set("#group", "")
	b.has("#found", "2 executions")
	b.click(".causes button[data-key^='repair <']")
	isText("dialog")
	b.has("dialog", "Run 1 failed execution again?")
	b.confirm()
	b.has("#bulk", "1 of 1")
	s.reaches(2, chronos.Query{Stage: chronos.StageFailed})
	for i, want := range []int{2, 1} {
		if x, err := s.Execution(t.Context(), xs[i].ID); x.Attempt != want {
			t.Errorf("%s has had %d attempts (%v), want %d", x.Note, x.Attempt, err, want)
		}
	}
	b.click(".causes a[data-key^='error <']")
	b.has("#found", "1 failed execution")
	isText(".listhead")
	b.quiet()
}
