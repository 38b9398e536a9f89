package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// A job without a schedule as a small queue: each trigger is an item, with a key and a payload.
func Example_queue() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	err = s.Handle("resize", func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, append([]byte("small-"), x.Payload...))
		return nil
	})
	if err != nil {
		panic(err)
	}
	_, err = s.Put(ctx, chronos.Job{
		ID: "resize", Handler: "resize", // no schedule: it runs only when it is triggered
		TriggerOverlap: chronos.OverlapAllowAll,
		Concurrency:    chronos.Concurrency{Key: "resize", Limit: 8}, // at once, in the whole cluster
		Retry:          chronos.Retry{MaxAttempts: 5},
	})
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)

	photo := chronos.TriggerRequest{Key: "photo-17", Payload: []byte("17.jpg")}
	x, err := s.Trigger(ctx, "resize", photo) // on disk when it returns
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID) // only if you need the result
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, string(x.Output))
	// Output: succeeded small-17.jpg
}
