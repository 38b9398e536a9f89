package browsertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// onFirstScreen checks that a user sees some elements without scrolling, on a desktop and on a small phone.
func (b *browser) onFirstScreen(selectors ...string) {
	b.t.Helper()
	for _, size := range [][2]int64{{375, 667}, {1280, 720}} {
		b.look(size[0], size[1], "light")
		b.drawn()
		for _, selector := range selectors {
			b.wait(fmt.Sprintf("document.querySelector(%s)?.checkVisibility()", quote(selector)))
			if bottom := eval[float64](b, fmt.Sprintf("document.querySelector(%s).getBoundingClientRect().bottom + scrollY", quote(selector))); bottom > float64(size[1]) {
				b.t.Errorf("on a screen of %v, %s ends at %v", size, selector, bottom)
			}
		}
	}
}

func TestExecutionBeginsWithTheErrorAndItsRemedy(t *testing.T) {
	retries := chronos.Retry{MaxAttempts: 2, Initial: 24 * time.Hour, NoJitter: true}
	long := strings.Repeat("the bank is down, and says so at length\n", 100)
	b := newBrowser(t)
	st := newStage(t)
	for _, c := range []struct {
		name         string
		job          chronos.Job
		handler      chronos.Handler
		remedy, says string
	}{
		{name: "failed", remedy: "Run again", says: "Fix the cause"},
		{name: "retrying", job: chronos.Job{Retry: retries}, remedy: "Retry now", says: "you need not wait"},
		{name: "expired", job: chronos.Job{Expires: time.Minute}, remedy: "Dismiss without running it", says: "It has expired"},
		{name: "paused-group", job: chronos.Job{PauseGroupOnFailure: true}, remedy: "Run again", says: "This failure has paused its group"},
		{name: "paused-expired", job: chronos.Job{PauseGroupOnFailure: true, Expires: time.Minute}, remedy: "Go to the group", says: "It has expired"},
		{name: "paused-job", job: chronos.Job{PauseOnFailure: true}, remedy: "Run again", says: "does not resume it"},
		{name: "failed-steps", remedy: "Repeat the failed step", says: "The step second has failed: the bank is down", handler: func(ctx context.Context, _ chronos.Execution) error {
			for _, name := range []string{"first", "second"} {
				_, _ = chronos.Step(ctx, name, func(context.Context) (bool, error) { return false, chronos.Permanent(errors.New(long)) })
			}
			return errors.New("2 failed\n" + strings.Repeat("a line of a trace\n", 100))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			b.t = t
			var x chronos.Execution
			st.start(t)(func(s *troubles.Service) {
				if c.handler == nil {
					c.handler = func(context.Context, chronos.Execution) error { return errors.New(long) }
				}
				s.MustHandle(c.handler)
				c.job.ID, c.job.Handler = "billing/payout", "h"
				s.MustPut(c.job)
				var err error
				x, err = s.Trigger(s.Ctx, c.job.ID, chronos.TriggerRequest{Group: strings.Repeat("customer ", 25)})
				s.Must(err)
				s.Pass(5 * time.Minute)
			})
			if eval[bool](b, "location.href === 'about:blank'") {
				b.open(st.base, executionPage(x.ID))
			} else {
				b.visit(executionPage(x.ID))
			}
			b.has("#remedy", c.remedy)
			b.has("#outcome", c.says)
			b.onFirstScreen("#error", "#remedy")
			b.wait("document.querySelectorAll('main .primary').length === 1")
			for _, text := range []string{"Fencing token", "Pause group", "Resume group"} {
				b.lacks("main", text)
			}
			b.inspect("execution-"+c.name, 900)
			b.click("#details summary")
			b.has("#details", "Fencing token")
			b.quiet()
		})
	}
}

func TestExecutionTellsAViewerWhomToAsk(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	x := s.trigger("book", chronos.TriggerRequest{})[0]
	s.reaches(1, chronos.Query{Stage: chronos.StageFailed})
	b.open(s.refusing(func(a chronoshttp.Access) bool { return a.Action != chronoshttp.ActionRead }), executionPage(x.ID))
	b.has("#outcome .strong", "Ask somebody")
	b.onFirstScreen("#error", "#outcome .strong")
	b.wait("!document.querySelector('main button')")
	b.quiet()
}

func TestOneTimeLine(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	var x chronos.Execution
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			_, _ = chronos.Step(ctx, "card", func(context.Context) (bool, error) { return false, chronos.Permanent(errors.New("declined")) })
			if err := chronos.Sleep(ctx, "grace", time.Minute); err != nil {
				return err
			}
			if x.Attempt >= 3 {
				_, _ = chronos.Step(ctx, "remind", func(context.Context) (bool, error) { return true, nil })
			}
			return errors.New("down")
		})
		s.MustPut(chronos.Job{ID: "dun", Handler: "h", Retry: chronos.Retry{MaxAttempts: 12, Initial: time.Second, NoJitter: true}})
		var err error
		x, err = s.Trigger(s.Ctx, "dun", chronos.TriggerRequest{})
		s.Must(err)
		s.Pass(2 * time.Hour)
	})
	b.open(st.base, executionPage(x.ID))
	b.has("#story", "Attempt 13")
	lines := eval[[]string](b, `[...document.querySelectorAll('#story .result')].map((e) => e.innerText.replace(/[^\w:]+/g, ' '))`)
	for i, want := range []string{"Triggered", "Attempt 1 begins", "Step card failed declined", "Sleep grace", "Attempt 1 postponed", "Not kept: 3 attempts", "Step remind done", "Attempt 5 failed"} {
		if !strings.HasPrefix(lines[i], want) {
			t.Fatalf("line %d is not %q: %q", i, want, lines)
		}
	}
	b.inspect("story", 1100)
	b.quiet()
}

func TestFailureOfAJobThatIsGone(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	var removed, recreated chronos.Execution
	play(func(s *troubles.Service) {
		removed = failInRemovedJob(s)
		recreated = s.MustTrigger("new", chronos.TriggerRequest{})
		s.Pass(time.Minute)
		s.Must(s.Delete(s.Ctx, "new"))
		s.Pass(time.Minute)
		s.MustPut(chronos.Job{ID: "new", Handler: "h"})
		if _, err := s.Redrive(s.Ctx, recreated.ID); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the redrive returns %v", err)
		}
	})
	b.open(st.base, executionPage(removed.ID))
	b.has("#outcome", "If the job has removed itself")
	b.button("Run again " + removed.ID)
	b.confirm()
	play(func(s *troubles.Service) { s.Pass(time.Minute) })
	b.visit(executionPage(removed.ID))
	b.has(".head", "succeeded")

	b.visit(executionPage(recreated.ID))
	b.has("#outcome", "it cannot run again")
	b.lacks("#outcome", "Run again")
}

func TestExecutionRecommendsNoHarm(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	var canceled, behind, older, newest chronos.Execution
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return errors.New("down") })
		s.MustPut(chronos.Job{ID: "invoice", Handler: "h", PauseGroupOnFailure: true})
		canceled = s.MustTrigger("invoice", chronos.TriggerRequest{Group: "ann", At: time.Now().Add(time.Hour)})
		s.Must(s.EndGroup(s.Ctx, "invoice", "ann"))
		s.MustTrigger("invoice", chronos.TriggerRequest{Group: "bob"})
		behind = s.MustTrigger("invoice", chronos.TriggerRequest{Group: "bob"})
		s.MustPut(chronos.Job{ID: "sync", Handler: "h", Schedule: chronos.Every(time.Minute)})
		s.Pass(190 * time.Second)
		for x, err := range s.Executions(s.Ctx, chronos.Query{Job: "sync", Stage: chronos.StageFailed}) {
			s.Must(err)
			if older = x; newest.ID == "" {
				newest = x
			}
		}
	})
	b.open(st.base, "cluster")
	for _, c := range []struct{ id, says, remedy string }{
		{canceled.ID, "It was stopped on purpose", ""}, {older.ID, "It needs no repair", ""}, {newest.ID, "Fix the cause", "Run again"},
		{behind.ID, "An earlier execution of its group has failed", "See that failure"},
	} {
		b.visit(executionPage(c.id))
		text, remedy := eval[string](b, "document.querySelector('#outcome').innerText"), eval[string](b, "document.querySelector('#remedy')?.innerText ?? ''")
		if !strings.Contains(text, c.says) || remedy != c.remedy {
			t.Errorf("want %q and %q, but the page recommends %q, and says %q", c.says, c.remedy, remedy, text)
		}
	}
	b.click("#remedy")
	b.has("#outcome", "This failure has paused its group")

	for fields, want := range map[string]string{
		"status: 'lost', steps: [{ name: 'card', failed: true }]":                                                    "may have done its work",
		"status: 'failed', steps: [{ name: 'card', failed: true }, { name: 'bank', failed: true, unhandled: true }]": "This repeats only bank",
	} {
		text := b.says("(await import('./assets/execution_outcome.js')).outcome({ id: 'x', final: true, attempts: [], " + fields + " }, { state: {} })[0].textContent")
		if !strings.Contains(text, want) {
			t.Errorf("with %s, the page says %q", fields, text)
		}
	}
	b.quiet()
}
