package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// Status is for readiness probes, and says what executions wait for.
func ExampleScheduler_Status() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	ctx := context.Background()
	if _, err := s.Put(ctx, chronos.Job{ID: "report", Handler: "mail"}); err != nil { // no handler has that name
		panic(err)
	}
	if _, err := s.Trigger(ctx, "report", chronos.TriggerRequest{}); err != nil {
		panic(err)
	}

	st := s.Status()
	fmt.Println("ready:", st.Ready, "running:", st.Running, "due next:", !st.NextDue.IsZero())
	for _, w := range st.Waiting {
		fmt.Printf("%d waits for capacity; no node has handler %q: %v\n", w.Count, w.Handler, w.Nobody)
	}
	// Output:
	// ready: true running: false due next: false
	// 1 waits for capacity; no node has handler "mail": true
}

// A reader of events that was away continues where it stopped.
func ExampleScheduler_EventsAfter() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	put := func(id string) {
		if _, err := s.Put(ctx, chronos.Job{ID: id, Handler: "h"}); err != nil {
			panic(err)
		}
	}

	put("backup")
	cursor := s.Status().Cursor // or Event.Cursor of the last event; save it with what you derive from events
	put("report")
	put("cleanup")
	for ev := range s.EventsAfter(ctx, cursor) {
		fmt.Println(ev.Kind, ev.Job)
		if ev.Job == "cleanup" {
			break
		}
	}
	// Output:
	// job.put report
	// job.put cleanup
}
