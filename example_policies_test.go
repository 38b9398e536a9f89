package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// A report that must exist for each day, also after an outage. docs/policies.md explains each
// policy.
func Example_policies() {
	report := chronos.Job{
		ID:            "report/daily",
		Schedule:      chronos.Cron("CRON_TZ=Europe/Berlin 0 6 * * *"),
		Handler:       "report",                 // for the day x.Due.In(berlin): Due is in UTC
		Overlap:       chronos.OverlapBufferAll, // a slow report delays the next one
		Misfire:       chronos.MisfireAll,       // after an outage, each day gets its report
		CatchUpMax:    14,
		CatchUpWindow: 14 * 24 * time.Hour,
		Retry:         chronos.Retry{MaxAttempts: 5, Initial: time.Minute},
		Timeout:       time.Hour,
		SucceedWithin: 26 * time.Hour, // report a day without a success
	}
	from := time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC)
	sim, err := chronos.Simulate([]chronos.Job{report}, from, from.AddDate(0, 0, 3))
	if err != nil {
		panic(err)
	}
	for _, f := range sim.Fires {
		fmt.Println(f.Due)
	}
	// Output:
	// 2026-03-28 05:00:00 +0000 UTC
	// 2026-03-29 04:00:00 +0000 UTC
	// 2026-03-30 04:00:00 +0000 UTC
}

// A handler with a typed payload that is safe to repeat: it passes the execution's ID on as an
// idempotency key.
func Example_handler() {
	type payment struct {
		Customer string
		Cents    int
	}
	errDeclined := errors.New("card declined")
	pay := func(_ context.Context, idempotencyKey string, p payment) (receipt string, err error) {
		if p.Cents > 10_000 {
			return "", errDeclined
		}
		return fmt.Sprintf("%s paid %d cents", p.Customer, p.Cents), nil
	}

	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	err = s.Handle("charge", chronos.JSON(func(ctx context.Context, x chronos.Execution, p payment) error {
		receipt, err := pay(ctx, x.ID, p) // the ID is the same in every attempt
		if errors.Is(err, errDeclined) {
			return chronos.Permanent(err) // a retry would not help
		}
		if err != nil {
			return err // retried as Job.Retry says
		}
		chronos.SetOutput(ctx, []byte(receipt)) // kept in the history
		return nil
	}))
	if err != nil {
		panic(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go s.Run(ctx)
	if _, err := s.Put(ctx, chronos.Job{ID: "charge", Handler: "charge", Retry: chronos.Retry{MaxAttempts: 5}}); err != nil {
		panic(err)
	}
	for _, payload := range []string{`{"Customer": "Ada", "Cents": 1250}`, `{"Customer": "Bob", "Cents": 99999}`} {
		x, err := s.Trigger(ctx, "charge", chronos.TriggerRequest{Payload: []byte(payload)})
		if err != nil {
			panic(err)
		}
		x, err = s.Wait(ctx, x.ID)
		if err != nil {
			panic(err)
		}
		fmt.Printf("%s: %s%s\n", x.Status, x.Output, x.Error)
	}
	// Output:
	// succeeded: Ada paid 1250 cents
	// failed: card declined
}
