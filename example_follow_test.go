package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// A report runs each time that an import has succeeded, and reads what it has imported.
func ExampleFollow() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	reported := make(chan bool)
	err = s.Handle("import", func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, []byte("412 orders"))
		return nil
	})
	if err != nil {
		panic(err)
	}
	err = s.Handle("report", func(ctx context.Context, x chronos.Execution) error {
		for p, err := range chronos.Parents(ctx) { // several, if the report was busy meanwhile
			if err != nil {
				return err
			}
			fmt.Printf("%s %s: %s\n", p.Job, p.Status, p.Output)
		}
		close(reported)
		return nil
	})
	if err != nil {
		panic(err)
	}
	_, err = s.PutAll(ctx, []chronos.Job{
		{ID: "import", Handler: "import", Schedule: chronos.Cron("0 3 * * *")},
		{ID: "report", Handler: "report", Follow: chronos.Follow{Job: "import"}},
	})
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)
	if _, err := s.Trigger(ctx, "import", chronos.TriggerRequest{}); err != nil {
		panic(err)
	}
	<-reported
	// Output: import succeeded: 412 orders
}
