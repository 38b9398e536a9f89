package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// Decision is the outcome of a request for approval.
type Decision struct{ Request, Verdict string }

// defineApproval returns the functions that begin a request and answer it. apply gets one decision for each request.
func defineApproval(s *chronos.Scheduler, apply func(context.Context, chronos.Execution, Decision) error) (
	func(context.Context, string, time.Time) error, func(context.Context, Decision) (string, error),
) {
	retry := chronos.Retry{MaxAttempts: 50}
	decided := chronos.Define(s, chronos.Job{ID: "decided", Parallel: 10, Retry: retry}, apply)
	decide := func(ctx context.Context, d Decision) (verdict string, err error) {
		first, err := decided.Trigger(ctx, d, chronos.TriggerRequest{Key: d.Request, Note: d.Verdict})
		return first.Note, err // the verdict that counts
	}
	timer := chronos.Define(s, chronos.Job{ID: "expire", Parallel: 10, Retry: retry}, func(ctx context.Context, _ chronos.Execution, request string) error {
		_, err := decide(ctx, Decision{request, "expired"})
		return err
	})
	ask := func(ctx context.Context, request string, deadline time.Time) error {
		_, err := timer.Trigger(ctx, request, chronos.TriggerRequest{Key: request, At: deadline})
		return err
	}
	return ask, decide
}

// The timer and the answer race for one Key, so a request gets one decision.
func Example_approval() {
	applied := make(chan Decision)
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ask, decide := defineApproval(s, func(_ context.Context, _ chronos.Execution, d Decision) error {
		applied <- d
		return nil
	})
	ctx := context.Background()
	go s.Run(ctx)
	if err := ask(ctx, "holiday", time.Now().Add(48*time.Hour)); err != nil {
		panic(err)
	}
	fmt.Println(decide(ctx, Decision{"holiday", "approved"}))
	fmt.Println(<-applied)

	if err := ask(ctx, "laptop", time.Now().Add(time.Millisecond)); err != nil {
		panic(err)
	}
	fmt.Println(<-applied)
	fmt.Println(decide(ctx, Decision{"laptop", "approved"})) // too late
	// Output:
	// approved <nil>
	// {holiday approved}
	// {laptop expired}
	// expired <nil>
}

// defineRefund has refund called with the payload of each item of the job "order" that fails for good.
func defineRefund(s *chronos.Scheduler, refund func(context.Context, chronos.Execution, string) error) {
	retry := chronos.Retry{MaxAttempts: 50}
	chronos.Define(s, chronos.Job{ID: "refund", Parallel: 10, Retry: retry}, refund)
	job := chronos.Job{ID: "order-failed", Follow: chronos.Follow{Job: "order", On: chronos.FollowFailure}, Retry: retry}
	chronos.Define(s, job, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		for failed, err := range chronos.Parents(ctx) { // several failures can share this execution
			if err != nil {
				return err
			}
			order, err := s.Payload(ctx, failed.ID)
			if err != nil && !errors.Is(err, chronos.ErrNotFound) {
				return err
			}
			if order == nil { // it was erased, or a redrive has succeeded
				continue
			}
			if _, err := s.Trigger(ctx, "refund", chronos.TriggerRequest{Key: failed.ID, Payload: order}); err != nil {
				return err
			}
		}
		return nil
	})
}

// A follower hears of each final failure, also of one that the handler cannot see.
func Example_refund() {
	refunded := make(chan string)
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	job := chronos.Job{ID: "order", Parallel: 10, Timeout: 10 * time.Millisecond}
	order := chronos.Define(s, job, func(ctx context.Context, _ chronos.Execution, _ string) error {
		<-ctx.Done() // the card is charged, and the warehouse does not answer
		return ctx.Err()
	})
	defineRefund(s, func(_ context.Context, _ chronos.Execution, id string) error {
		refunded <- id
		return nil
	})
	go s.Run(context.Background())
	if _, err := order.Trigger(context.Background(), "order/17", chronos.TriggerRequest{}); err != nil {
		panic(err)
	}
	fmt.Println("refund", <-refunded)
	// Output: refund order/17
}
