package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// The end of a trial period is a trigger with a time and a key. The customer can end it earlier.
func ExampleScheduler_MoveTrigger() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	err = s.Handle("end-trial", func(_ context.Context, x chronos.Execution) error {
		fmt.Printf("the trial of %s has ended\n", x.Payload)
		return nil
	})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go s.Run(ctx)
	if _, err := s.Put(ctx, chronos.Job{ID: "end-trial", Handler: "end-trial"}); err != nil {
		panic(err)
	}

	in14Days := chronos.TriggerRequest{Key: "customer-7", Payload: []byte("customer-7"), At: time.Now().AddDate(0, 0, 14)}
	x, err := s.Trigger(ctx, "end-trial", in14Days)
	if err != nil {
		panic(err)
	}
	if _, err := s.MoveTrigger(ctx, x.ID, time.Now()); err != nil { // or CancelTrigger
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	fmt.Println(x.Status, err)
	// Output:
	// the trial of customer-7 has ended
	// succeeded <nil>
}
