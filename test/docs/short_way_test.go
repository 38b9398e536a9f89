package docs_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// These tests run what the pages show of Func and Define.

type Order struct{ ID, Text string }

type Payment struct{ Cents int }

func TestJobsInCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sendReport := func(context.Context) error { return nil }
		fetchRates := func(context.Context, chronos.Execution, struct{}) error { return nil }
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI"), sendReport)
			chronos.Define(s, chronos.Job{ID: "rates", Schedule: chronos.Every(time.Hour), RunAtStart: true}, fetchRates)
		}})
		k.Advance(90 * time.Minute)
		if n := len(k.Executions("rates")); n != 2 {
			t.Errorf("the rates were fetched %d times", n)
		}
		k.AssertRan("report", k.AdvanceToDue("report"))
	})
}

func TestScheduleOfEachUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, user := t.Context(), struct{ ID, Zone string }{"ada", "Asia/Tokyo"}
		greet := func(ctx context.Context, _ chronos.Execution, id string) error {
			chronos.SetOutput(ctx, []byte(id))
			return nil
		}
		k := chronostest.New(t, chronostest.Options{Declare: func(s *chronos.Scheduler) error {
			greeting := chronos.Define(s, chronos.Job{ID: "greet", Parallel: 20}, greet) // at every start
			// When a user signs up, or moves:
			_, err := greeting.Schedule(ctx, "user/"+user.ID, chronos.Cron("CRON_TZ="+user.Zone+" 0 9 * * *"), user.ID)
			return err
		}})
		if x := k.AssertRan("greet", k.AdvanceToDue("greet")); string(x.Output) != "ada" || x.Due.Hour() != 0 {
			t.Errorf("%s was greeted at %s", x.Output, x.Due)
		}
	})
}

func TestTypedHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errDeclined := errors.New("declined")
		pay := func(context.Context, string, Payment) (string, error) { return "", errDeclined }
		k := chronostest.New(t, chronostest.Options{Declare: func(s *chronos.Scheduler) error {
			job := chronos.Job{ID: "charge", Retry: chronos.Retry{MaxAttempts: 5}}
			charge := chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, p Payment) error {
				receipt, err := pay(ctx, x.ID, p) // the ID is the same in every attempt
				if errors.Is(err, errDeclined) {
					return chronos.Permanent(err) // a retry would not help
				}
				if err != nil {
					return err // retried as Job.Retry says
				}
				chronos.SetOutput(ctx, []byte(receipt)) // kept in the history
				return nil
			})
			_, err := charge.Trigger(t.Context(), Payment{1250}, chronos.TriggerRequest{})
			return err
		}})
		if x := k.AdvanceToEnd("charge"); x.Status != chronos.StatusFailed || x.Attempt != 1 {
			t.Errorf("%s after %d attempts", x.Status, x.Attempt)
		}
	})
}

func TestReminderOfAnOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var sent []string
		send := func(_ context.Context, o Order) error { sent = append(sent, o.Text); return nil }
		k := chronostest.New(t, chronostest.Options{Define: func(*chronos.Scheduler) {}})
		s := k.Scheduler()

		remind := chronos.Define(s, chronos.Job{ID: "remind", Retry: chronos.Retry{MaxAttempts: 5}},
			func(ctx context.Context, x chronos.Execution, o Order) error { return send(ctx, o) })

		book := func(order Order) {
			tomorrow := time.Now().Add(24 * time.Hour)
			_, err := remind.Trigger(ctx, order, chronos.TriggerRequest{Group: "order/" + order.ID, At: tomorrow, Replace: true})
			if err != nil {
				t.Fatal(err)
			}
		}
		order := Order{"A7", "canceled"}
		book(Order{"A7", "replaced"})
		book(order)
		n, err := remind.Cancel(ctx, "order/"+order.ID)
		if n != 1 || err != nil {
			t.Errorf("%d were canceled: %v", n, err)
		}
		book(Order{"A7", "booked again"})
		k.Advance(25 * time.Hour)
		if !slices.Equal(sent, []string{"booked again"}) {
			t.Errorf("sent %q", sent)
		}
	})
}
