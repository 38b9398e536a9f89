package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// Two jobs share an API that accepts 100 calls a minute. Here it is one call, so that the second
// job has to wait.
func Example_rate() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	if err := s.Handle("sync", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		panic(err)
	}
	go s.Run(ctx)

	api := chronos.Concurrency{Key: "billing-api", Rate: 1} // Per is a minute
	for _, id := range []string{"customers", "invoices"} {
		if _, err := s.Put(ctx, chronos.Job{ID: id, Handler: "sync", Concurrency: api}); err != nil {
			panic(err)
		}
	}
	first, err := s.Trigger(ctx, "customers", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	if first, err = s.Wait(ctx, first.ID); err != nil {
		panic(err)
	}
	second, err := s.Trigger(ctx, "invoices", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	fmt.Println(first.Status)
	fmt.Println(second.Status, "for", second.Waiting)
	// Output:
	// succeeded
	// pending for key
}
