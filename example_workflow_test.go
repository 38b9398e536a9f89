package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// Transfer is what a payment provider reports.
type Transfer struct{ Cents int }

// An order waits for its payment, and the webhook of the payment sends the signal.
func ExampleAwait() {
	release := func(_ context.Context, order string) error { fmt.Println("release order", order); return nil }
	ship := func(_ context.Context, order string, paid Transfer) error {
		fmt.Println("ship order", order, "for", paid.Cents)
		return nil
	}
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	orders := chronos.Queue(s, "orders", func(ctx context.Context, order string) error {
		payment, err := chronos.Await[Transfer](ctx, "paid", 15*time.Minute)
		if errors.Is(err, chronos.ErrNoSignal) {
			return release(ctx, order)
		}
		if err != nil {
			return err // as after Sleep
		}
		return ship(ctx, order, payment)
	})
	ctx := context.Background()
	go s.Run(ctx)

	x, err := orders.Trigger(ctx, "17", chronos.TriggerRequest{Key: "order/17"})
	if err == nil {
		err = orders.Signal(ctx, "order/17", "paid", Transfer{Cents: 1250})
	}
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// ship order 17 for 1250
	// succeeded
}

// The sender learns that its signal is too late.
func ExampleTypedJob_Signal() {
	refund := func(_ context.Context, paid Transfer) error { fmt.Println("refund", paid.Cents); return nil }
	var orders *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		orders = chronos.Queue(s, "orders", func(ctx context.Context, _ string) error {
			_, err := chronos.Await[Transfer](ctx, "paid", time.Millisecond)
			return err
		})
	})
	defer stop()
	onPayment := func(ctx context.Context, payment Transfer) error {
		err := orders.Signal(ctx, "order/17", "paid", payment)
		if errors.Is(err, chronos.ErrConflict) {
			return refund(ctx, payment) // it has come too late
		}
		return err
	}
	ctx := context.Background()
	x, err := orders.Trigger(ctx, "17", chronos.TriggerRequest{Key: "order/17"})
	fmt.Println(awaitEnd(s, x, err).Error)
	fmt.Println(onPayment(ctx, Transfer{Cents: 1250}))
	// Output:
	// chronos: no signal: "paid" has not come in time
	// refund 1250
	// <nil>
}

// An approval without a timeout. The first answer counts.
func ExampleScheduler_Signal() {
	var expenses *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		expenses = chronos.Queue(s, "expenses", func(ctx context.Context, expense string) error {
			verdict, err := chronos.Await[string](ctx, "verdict", 0)
			if err == nil {
				fmt.Println(expense, "is", verdict)
			}
			return err
		})
	})
	defer stop()
	ctx := context.Background()
	x, err := expenses.Trigger(ctx, "the laptop", chronos.TriggerRequest{})
	if err == nil {
		err = errors.Join(s.Signal(ctx, x.ID, "verdict", []byte(`"approved"`)), s.Signal(ctx, x.ID, "verdict", []byte(`"denied"`)))
	}
	awaitEnd(s, x, err)
	// Output: the laptop is approved
}

// A file is imported row by row, ten rows at a time. The failed row is repaired afterwards.
func ExampleTypedJob_AwaitAll() {
	readRows := func(string) []string { return []string{"Ada", "Grace", "Émile"} }
	takesAccents := false
	importRow := func(_ context.Context, name string) error {
		if name == "Émile" && !takesAccents {
			return chronos.Permanent(errors.New("invalid character"))
		}
		return nil
	}
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	rows := chronos.Queue(s, "rows", importRow)
	files := chronos.Queue(s, "files", func(ctx context.Context, file string) error {
		ended, err := rows.AwaitAll(ctx, "rows", readRows(file), nil)
		if err != nil {
			return err // as after Sleep
		}
		fmt.Println(ended.Succeeded, "imported,", ended.Failed, "failed")
		return nil
	})
	ctx := context.Background()
	go s.Run(ctx)

	x, err := files.Trigger(ctx, "names.csv", chronos.TriggerRequest{})
	awaitEnd(s, x, err)
	takesAccents = true
	n, err := s.RedriveAll(ctx, chronos.Query{AwaitedBy: x.ID})
	fmt.Println(n, "redriven", err)
	// Output:
	// 2 imported, 1 failed
	// 1 redriven <nil>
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
