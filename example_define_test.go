package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

func ExampleScheduler_Func() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a service has a Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	s.Func("greet", chronos.Every(time.Second), func(context.Context) error {
		fmt.Println("hello")
		stop() // a service runs until it gets a signal
		return nil
	})
	if err := s.Run(ctx); err != nil { // also reports mistakes in the call of Func
		panic(err)
	}
	// Output: hello
}

// At start, then hourly.
func ExampleDefine() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a service has a Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	job := chronos.Job{ID: "rates", Schedule: chronos.Every(time.Hour), RunAtStart: true, Retry: chronos.Retry{MaxAttempts: 5}}
	chronos.Define(s, job, func(_ context.Context, x chronos.Execution, _ struct{}) error {
		fmt.Println("fetching the rates, attempt", x.Attempt)
		stop()
		return nil
	})
	if err := s.Run(ctx); err != nil {
		panic(err)
	}
	// Output: fetching the rates, attempt 1
}

// A reminder is booked for tomorrow, and then again for now.
func ExampleTypedJob_Trigger() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a service has a Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	type Order struct {
		ID    string
		Items int
	}
	remind := chronos.Define(s, chronos.Job{ID: "remind"}, func(_ context.Context, _ chronos.Execution, o Order) error {
		fmt.Println("order", o.ID, "has", o.Items, "items")
		stop()
		return nil
	})
	tomorrow := time.Now().Add(24 * time.Hour)
	if _, err := remind.Trigger(ctx, Order{"A7", 1}, chronos.TriggerRequest{Group: "A7", At: tomorrow}); err != nil {
		panic(err)
	}
	if _, err := remind.Trigger(ctx, Order{"A7", 3}, chronos.TriggerRequest{Group: "A7", Replace: true}); err != nil {
		panic(err)
	}
	if err := s.Run(ctx); err != nil {
		panic(err)
	}
	// Output: order A7 has 3 items
}

// The entries of each account are booked in order, and different accounts side by side.
func ExampleTypedJob_TriggerAll() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // a service has a Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	type Entry struct {
		Account string
		Cents   int
	}
	book := chronos.Define(s, chronos.Job{ID: "book"}, func(context.Context, chronos.Execution, Entry) error { return nil })
	entries := []Entry{{"1200", 500}, {"1400", 70}, {"1200", -300}}
	stored, err := book.TriggerAll(ctx, entries, func(e Entry) chronos.TriggerRequest {
		return chronos.TriggerRequest{Group: e.Account}
	})
	if err != nil {
		panic(err)
	}
	for _, x := range stored {
		fmt.Println(x.Group, x.Status)
	}
	// Output:
	// 1200 pending
	// 1400 pending
	// 1200 pending
}
