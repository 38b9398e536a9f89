package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

func ExampleScheduler_PauseWith() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.Put(ctx, chronos.Job{ID: "charge", Handler: "charge", TriggerOverlap: chronos.OverlapQueue}); err != nil {
		panic(err)
	}

	err = s.PauseWith(ctx, "charge", chronos.PauseOptions{HoldAll: true, Note: "it charges twice"})
	if err != nil {
		panic(err)
	}
	x, err := s.Trigger(ctx, "charge", chronos.TriggerRequest{Payload: []byte("order-17")}) // runs after Resume
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, x.Waiting)
	// Output: pending paused
}

func ExampleScheduler_PauseAllWith() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.PutAll(ctx, []chronos.Job{{ID: "charge", Handler: "charge"}, {ID: "refund", Handler: "refund"}}); err != nil {
		panic(err)
	}

	maintenance := chronos.PauseOptions{HoldAll: true, Until: time.Now().Add(time.Hour), Note: "the database moves"}
	n, err := s.PauseAllWith(ctx, chronos.Selector{}, maintenance)
	if err != nil {
		panic(err)
	}
	fmt.Println(n, "jobs start nothing for an hour")
	// Output: 2 jobs start nothing for an hour
}
