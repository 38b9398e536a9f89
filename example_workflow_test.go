package chronos_test

import (
	"context"
	"errors"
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
// A canceled order is not a failure. To refund it too, see the example of Follow.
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

// Undo a workflow that has failed or was canceled. The job "release" follows each end of "provision", and reads the
// payload of that execution. It cannot read the results of its steps, so name the resources after the payload.
// An execution that is canceled before its first attempt has nothing to undo, and "release" does not follow it.
func ExampleFollow_undo() {
	ctx := context.Background()
	created, released := make(chan string), make(chan string)
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	provision := chronos.Queue(s, "provision", func(ctx context.Context, server string) error {
		_, err := chronos.Step(ctx, "create", func(context.Context) (string, error) {
			created <- server
			return server, nil
		})
		if err != nil {
			return err
		}
		return chronos.Sleep(ctx, "boot", time.Hour)
	})
	job := chronos.Job{
		ID: "release", Follow: chronos.Follow{Job: "provision", On: chronos.FollowAny, Each: true}, Retry: chronos.Retry{MaxAttempts: 20},
		Overlap: chronos.OverlapAllowAll, // otherwise the retries of one hold up all others
	}
	chronos.Define(s, job, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		for ended, err := range chronos.Parents(ctx) {
			if err != nil || ended.Status == chronos.StatusSucceeded {
				return err
			}
			payload, err := s.Payload(ctx, ended.ID)
			if err != nil {
				return err
			}
			released <- string(payload)
		}
		return nil
	})
	go s.Run(ctx)
	x, err := provision.Trigger(ctx, "web-1", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	fmt.Println("create", <-created)
	if err := s.Cancel(ctx, x.ID); err != nil {
		panic(err)
	}
	fmt.Println("release", <-released)
	// Output:
	// create web-1
	// release "web-1"
}

// Wait for an approval, and send a reminder meanwhile. A wait times out only once, so the reminder is a delayed item.
func ExampleAwait_reminder() {
	const remindAfter, giveUpAfter = 10 * time.Millisecond, 72 * time.Hour
	ctx := context.Background()
	said := make(chan string)
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	remind := chronos.Queue(s, "remind", func(_ context.Context, request string) error {
		said <- "please decide on " + request
		return nil
	})
	approvals := chronos.Queue(s, "approval", func(ctx context.Context, request string) error {
		_, err := chronos.Step(ctx, "plan the reminder", func(ctx context.Context) (string, error) {
			x, err := remind.Trigger(ctx, request, chronos.TriggerRequest{Key: request, Group: request, At: time.Now().Add(remindAfter)})
			return x.ID, err
		})
		if err != nil {
			return err
		}
		decision, err := chronos.Await[string](ctx, "decision", giveUpAfter)
		if errors.Is(err, chronos.ErrNoSignal) {
			decision = "expired"
		} else if err != nil {
			return err
		}
		if _, err := remind.Cancel(ctx, request); err != nil {
			return err
		}
		said <- request + " is " + decision
		return nil
	})
	go s.Run(ctx)
	if _, err := approvals.Trigger(ctx, "request/7", chronos.TriggerRequest{Key: "request/7"}); err != nil {
		panic(err)
	}
	fmt.Println(<-said)
	if err := approvals.Signal(ctx, "request/7", "decision", "approved"); err != nil {
		panic(err)
	}
	fmt.Println(<-said)
	// Output:
	// please decide on request/7
	// request/7 is approved
}
