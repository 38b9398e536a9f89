package chronos_test

import (
	"context"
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

// An approval with a timeout. The timer and the answer trigger the same job with the same Key, so only the first of
// them decides.
//
// Call ask before you notify the approver, and decide with the answer. Show the verdict that decide returns: a late
// answer gets "expired", and a second click gets the first verdict. Both calls are safe to repeat, and you need not
// cancel the timer.
//
// The timer must be a job of its own. An item takes its key when it is stored, so a delayed item of the job "decided"
// would win against every answer.
//
// A key lasts for Retention.Age. Keep the timeout shorter than that, and refuse answers to older requests. If the timer
// is late, as after an outage, an answer can win after the deadline.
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
	if err := ask(ctx, "monitor", time.Now().Add(48*time.Hour)); err != nil {
		panic(err)
	}
	fmt.Println(decide(ctx, Decision{"monitor", "approved"}))
	fmt.Println(<-applied)

	if err := ask(ctx, "laptop", time.Now().Add(time.Millisecond)); err != nil {
		panic(err)
	}
	fmt.Println(<-applied)
	fmt.Println(decide(ctx, Decision{"laptop", "approved"})) // too late
	// Output:
	// approved <nil>
	// {monitor approved}
	// {laptop expired}
	// expired <nil>
}

// A refund after a final failure. Do not refund in the failing handler: after a timeout its context has ended, and
// after a crash it may never run again.
//
// Let the refund ask your payment provider whether the order was charged, because a crash can come between the charge
// and the record of its Step. Use the order's ID as the idempotency key. Do not redrive an order that was refunded,
// because its saved steps say that it is paid.
//
// To hold refunds, pause "order/AfterFailure". An order that a restore ends as lost gets no refund, because it may have
// succeeded after the backup. Check such orders by hand.
//
// A canceled order is not a failure. To refund it too, define a job with FollowAny, and skip the parents that have
// succeeded.
func ExampleTypedJob_AfterFailure() {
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
	order.AfterFailure(func(_ context.Context, _ chronos.Execution, id string) error {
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
