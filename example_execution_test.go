package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/dispatch"
)

// A trigger runs a job now. With a key, a repeated call returns the same execution.
func ExampleScheduler_Trigger() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("mail", func(ctx context.Context, x chronos.Execution) error {
		fmt.Printf("mail to %s\n", x.Payload)
		chronos.SetOutput(ctx, []byte("accepted"))
		return nil
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "mail", Handler: "mail"}); err != nil { // no schedule: only when triggered
		panic(err)
	}
	go s.Run(ctx)

	req := chronos.TriggerRequest{Key: "order-4711", Payload: []byte("ada@example.com")}
	first, err := s.Trigger(ctx, "mail", req)
	if err != nil {
		panic(err)
	}
	second, err := s.Trigger(ctx, "mail", req)
	if err != nil {
		panic(err)
	}
	fmt.Println("one execution:", first.ID == second.ID)

	x, err := s.Wait(ctx, first.ID)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s: %s\n", x.Status, x.Output)
	// Unordered output:
	// one execution: true
	// mail to ada@example.com
	// succeeded: accepted
}

// Backfill runs a job for due times in the past.
func ExampleScheduler_Backfill() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("aggregate", func(_ context.Context, x chronos.Execution) error {
		fmt.Println("aggregate", x.Due.Format(time.DateTime))
		return nil
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "aggregate", Schedule: chronos.Cron("@hourly"), Handler: "aggregate"}); err != nil {
		panic(err)
	}
	n, err := s.Backfill(ctx, "aggregate", chronos.BackfillRequest{
		From: time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC),
		To:   time.Date(2025, 1, 1, 2, 30, 0, 0, time.UTC),
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(n, "executions")

	go s.Run(ctx)
	for x, err := range s.Executions(ctx, chronos.Query{Job: "aggregate"}) {
		if err != nil {
			panic(err)
		}
		if x.Origin == chronos.OriginBackfill {
			if _, err := s.Wait(ctx, x.ID); err != nil {
				panic(err)
			}
		}
	}
	// Output:
	// 3 executions
	// aggregate 2025-01-01 00:00:00
	// aggregate 2025-01-01 01:00:00
	// aggregate 2025-01-01 02:00:00
}

// StartBackfill also shows what would run, how far it has come, and cancels it.
func ExampleScheduler_StartBackfill() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if err := s.Handle("aggregate", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "aggregate", Schedule: chronos.Cron("@daily"), Handler: "aggregate"}); err != nil {
		panic(err)
	}
	req := chronos.BackfillRequest{
		From: time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC), To: time.Date(2025, 12, 31, 0, 0, 0, 0, time.UTC),
		Key: "new-tax-rate", DryRun: true,
	}
	plan, err := s.StartBackfill(ctx, "aggregate", req)
	if err != nil {
		panic(err)
	}
	fmt.Println("would run", plan.Created, "times, first for", plan.Due[0].Format(time.DateOnly))

	req.DryRun = false
	if _, err := s.StartBackfill(ctx, "aggregate", req); err != nil {
		panic(err)
	}
	b, err := s.BackfillStatus(ctx, "aggregate", "new-tax-rate")
	if err != nil {
		panic(err)
	}
	fmt.Println(b.Waiting, "wait") // Run has not been called yet

	n, err := s.CancelBackfill(ctx, "aggregate", "new-tax-rate", chronos.CancelBackfillOptions{})
	if err != nil {
		panic(err)
	}
	fmt.Println(n, "canceled")
	// Output:
	// would run 365 times, first for 2025-01-01
	// 365 wait
	// 365 canceled
}

// The history says what ran, and why something did not.
func ExampleScheduler_Executions() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.Put(ctx, chronos.Job{ID: "sync", Handler: "nobody-has-it-yet"}); err != nil {
		panic(err)
	}
	if _, err := s.Trigger(ctx, "sync", chronos.TriggerRequest{}); err != nil {
		panic(err)
	}
	if _, err := s.Trigger(ctx, "sync", chronos.TriggerRequest{}); err != nil { // the first one is unfinished
		panic(err)
	}

	for x, err := range s.Executions(ctx, chronos.Query{Job: "sync", Limit: 10}) { // newest first
		if err != nil {
			panic(err)
		}
		fmt.Printf("%s: reason %q, waits for %q\n", x.Status, x.Reason, x.Waiting)
	}
	// Output:
	// skipped: reason "overlap", waits for ""
	// pending: reason "", waits for "room"
}

func ExampleScheduler_Wait() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("answer", func(ctx context.Context, _ chronos.Execution) error {
		chronos.SetOutput(ctx, []byte("42"))
		return nil
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "answer", Handler: "answer"}); err != nil {
		panic(err)
	}
	go s.Run(ctx)
	x, err := s.Trigger(ctx, "answer", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}

	patience, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	x, err = s.Wait(patience, x.ID)
	fmt.Println(x.Status, string(x.Output), err)
	// Output:
	// succeeded 42 <nil>
}

// JSON decodes the payload. If that fails, the execution fails without a retry.
func ExampleJSON() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	type order struct{ ID, Items int }
	err = s.Handle("ship", chronos.JSON(func(_ context.Context, _ chronos.Execution, o order) error {
		fmt.Printf("order %d has %d items\n", o.ID, o.Items)
		return nil
	}))
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "ship", Handler: "ship", Retry: chronos.Retry{MaxAttempts: 5}}); err != nil {
		panic(err)
	}
	go s.Run(ctx)

	for _, payload := range []string{`{"ID": 7, "Items": 2}`, `not JSON`} {
		x, err := s.Trigger(ctx, "ship", chronos.TriggerRequest{Payload: []byte(payload)})
		if err != nil {
			panic(err)
		}
		x, err = s.Wait(ctx, x.ID)
		if err != nil {
			panic(err)
		}
		fmt.Println(x.Status, "after", x.Attempt, "attempt")
	}
	// Output:
	// order 7 has 2 items
	// succeeded after 1 attempt
	// failed after 1 attempt
}

// Permanent ends an execution whose error no retry can fix.
func ExamplePermanent() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("charge", func(context.Context, chronos.Execution) error {
		return chronos.Permanent(errors.New("the card is stolen"))
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "charge", Handler: "charge", Retry: chronos.Retry{MaxAttempts: 10}}); err != nil {
		panic(err)
	}
	go s.Run(ctx)
	x, err := s.Trigger(ctx, "charge", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, x.Attempt, x.Error)
	// Output:
	// failed 1 the card is stolen
}

// RetryAfter sets the time of the next attempt. Without an error, it does not count as a failure.
func ExampleRetryAfter() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("poll", func(_ context.Context, x chronos.Execution) error {
		switch x.Attempt {
		case 1:
			return chronos.RetryAfter(10*time.Millisecond, errors.New("too many requests"))
		case 2:
			return chronos.RetryAfter(10*time.Millisecond, nil) // not ready yet
		default:
			return nil
		}
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "poll", Handler: "poll", Retry: chronos.Retry{MaxAttempts: 2}}); err != nil {
		panic(err)
	}
	go s.Run(ctx)
	x, err := s.Trigger(ctx, "poll", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	for _, a := range x.Attempts {
		fmt.Println(a.Number, a.Status, a.Error)
	}
	// Output:
	// 1 failed too many requests
	// 2 failed put off by 10ms
	// 3 succeeded
}

// A job that is an HTTP request, and a receiver that verifies it.
func ExampleWebhook() {
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw" // from the specification; use your own
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(err)
		}
		if err := dispatch.Verify(secret, r.Header, body, time.Now(), 0); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, "%s of %s is verified", body, r.Header.Get("Chronos-Job"))
	}))
	defer receiver.Close()

	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	job, err := s.Put(ctx, chronos.Job{
		ID:      "notify",
		Payload: []byte(`{"n":1}`),
		Webhook: &chronos.Webhook{URL: receiver.URL, Secrets: []chronos.Secret{secret}},
		Retry:   chronos.Retry{MaxAttempts: 5},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println("reads show", job.Webhook.Secrets)

	go s.Run(ctx)
	x, err := s.Trigger(ctx, "notify", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s, HTTP %d: %s\n", x.Status, x.Attempts[0].HTTPStatus, x.Output)
	// Output:
	// reads show [[secret]]
	// succeeded, HTTP 200: {"n":1} of notify is verified
}
