package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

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
