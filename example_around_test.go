package chronos_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/chronos-go/chronos"
)

// Around is called at the beginning and end of each attempt on this node.
func ExampleOptions_around() {
	dir, err := os.MkdirTemp("", "chronos")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	around := func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
		began := time.Now()
		return ctx, func(a chronos.Attempt) {
			fmt.Printf("%s #%d: %s, late: %v\n", c.Execution.Job, a.Number, a.Status, began.Sub(c.Execution.ReadyAt) > time.Second)
		}
	}
	s, err := chronos.New(chronos.Options{Dir: dir, Around: []chronos.Around{around}})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	ctx, cancel := context.WithCancel(context.Background())
	if err := s.Handle("mail", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "report", Handler: "mail"}); err != nil {
		panic(err)
	}
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	x, err := s.Trigger(ctx, "report", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, x.ID); err != nil {
		panic(err)
	}
	cancel()
	if err := <-done; err != nil {
		panic(err)
	}
	// Output: report #1: succeeded, late: false
}
