package docs_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// These tests run the recipes for a web service in docs/queue.md, docs/schedules.md and docs/handlers.md.

func TestRecipePoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polls := map[string]int{}
		isDone := func(_ context.Context, video string) (bool, error) {
			if polls[video]++; polls[video] == 2 {
				return false, errors.New("the provider is down")
			}
			if video == "flaky" && polls[video]%2 == 0 {
				return false, errors.New("the provider is down")
			}
			return video == "short" && polls[video] == 30, nil
		}
		k, s := newKit(t)
		job := chronos.Job{ID: "transcode", Parallel: 20, Retry: chronos.Retry{MaxAttempts: 10, MaxElapsed: time.Hour}}
		chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, video string) error {
			if done, err := isDone(ctx, video); done || err != nil {
				return err
			}
			return chronos.RetryAfter(10*time.Second, nil) // ask again; this is no failure
		})

		if x := k.RunNow("transcode", []byte(`"short"`)); x.Status != chronos.StatusSucceeded || x.Attempt != 30 {
			t.Errorf("%s after %d attempts", x.Status, x.Attempt)
		}
		if x := k.RunNow("transcode", []byte(`"flaky"`)); x.Status != chronos.StatusFailed || x.Attempt != 20 {
			t.Errorf("with an error at every other poll: %s after %d attempts", x.Status, x.Attempt)
		}
		x := k.RunNow("transcode", []byte(`"endless"`))
		if took := x.EndedAt.Sub(x.Due); x.Status != chronos.StatusFailed || took.Round(time.Minute) != time.Hour {
			t.Errorf("%s after %s", x.Status, took)
		}
	})
}

func TestRecipeWaitInARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKit(t)
		quote := chronos.Define(s, chronos.Job{ID: "quote", Parallel: 10}, func(ctx context.Context, _ chronos.Execution, o Order) error {
			if o.ID == "bad" {
				return errors.New("no such product")
			}
			if o.ID == "slow" {
				time.Sleep(time.Minute)
			}
			chronos.SetOutput(ctx, []byte("12 EUR"))
			return nil
		})
		ask := func(order Order) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
			func() {
				item, err := quote.Trigger(r.Context(), order, chronos.TriggerRequest{Key: order.ID}) // a key keeps the result
				if err != nil {
					http.Error(w, "try again later", http.StatusServiceUnavailable)
					return
				}
				ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
				defer cancel()
				switch x, err := s.Wait(ctx, item.ID); {
				case err != nil: // the item goes on, and s.Execution(ctx, id) reads it later
					http.Error(w, item.ID, http.StatusAccepted)
				case x.Status != chronos.StatusSucceeded: // Wait returns no error for a failed item
					http.Error(w, "there is no quote", http.StatusInternalServerError)
				default:
					w.Write(x.Output) // what the handler has passed to SetOutput
				}
			}()
			return w
		}

		if w := ask(Order{ID: "fast"}); w.Code != http.StatusOK || w.Body.String() != "12 EUR" {
			t.Errorf("fast: %d %s", w.Code, w.Body)
		}
		if w := ask(Order{ID: "bad"}); w.Code != http.StatusInternalServerError {
			t.Errorf("bad: %d %s", w.Code, w.Body)
		}
		w := ask(Order{ID: "slow"})
		k.Advance(time.Hour)
		if x, err := s.Execution(t.Context(), strings.TrimSpace(w.Body.String())); w.Code != http.StatusAccepted || string(x.Output) != "12 EUR" {
			t.Errorf("slow: %d, then %q, %v", w.Code, x.Output, err)
		}
	})
}

func TestRecipeMonthlyBilling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := struct {
			ID, Zone string
			Day      int
		}{"ada", "Asia/Tokyo", 31}
		var billed []string
		sendBill := func(_ context.Context, x chronos.Execution, _ string) error {
			billed = append(billed, x.Due.Format("Jan 2"))
			return nil
		}
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
			ctx := t.Context()
			bill := chronos.Define(s, chronos.Job{
				ID: "bill", Parallel: 20, Retry: chronos.Retry{MaxAttempts: 50},
				Misfire: chronos.MisfireAll, CatchUpWindow: 365 * 24 * time.Hour, Overlap: chronos.OverlapQueue,
			}, sendBill)
			monthly := chronos.Cron(fmt.Sprintf("CRON_TZ=%s 0 9 %d * *; short=last", c.Zone, c.Day))
			_, err := bill.Schedule(ctx, "customer/"+c.ID, monthly, c.ID)
			return err
		}})
		k.Stop("node-1")
		k.Advance(125 * 24 * time.Hour)
		k.Restart("node-1")
		k.Advance(time.Minute)
		if want := []string{"Jan 31", "Feb 29", "Mar 31", "Apr 30"}; !slices.Equal(billed, want) {
			t.Errorf("billed on %q", billed)
		}
	})
}

func TestRecipeReportFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var captured []string
		capture := func(err error, job, _, stack string) {
			captured = append(captured, fmt.Sprintf("%s: %t %t", job, err != nil, stack != ""))
		}
		report := func(x chronos.Execution, last chronos.Attempt) {
			capture(last.Err, x.Job, x.ID, last.Stack) // a panic has a stack
		}
		options := chronos.Options{Dir: "data/chronos", OnFailure: report}
		k := chronostest.New(t, chronostest.Options{Adjust: func(_ string, o *chronos.Options) { o.OnFailure = options.OnFailure }, Define: func(s *chronos.Scheduler) {
			for _, id := range []string{"recovers", "fails", "panics"} {
				chronos.Define(s, chronos.Job{ID: id, Retry: chronos.Retry{MaxAttempts: 3}}, func(_ context.Context, x chronos.Execution, _ struct{}) error {
					if id == "panics" {
						panic("no such customer")
					}
					if id == "recovers" && x.LastAttempt {
						return nil
					}
					return errors.New("the provider is down")
				})
			}
		}})
		for _, id := range []string{"recovers", "fails", "panics"} {
			k.RunNow(id, nil)
		}
		if want := []string{"fails: true false", "panics: true true"}; !slices.Equal(captured, want) {
			t.Errorf("captured %q", captured)
		}
	})
}
