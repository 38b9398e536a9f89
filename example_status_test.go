package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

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
		if w.Waiting == chronos.WaitingCapacity {
			fmt.Printf("%d waits for capacity; no node has handler %q: %v\n", w.Count, w.Handler, w.Nobody)
		}
	}
	// Output:
	// ready: true running: false due next: false
	// 1 waits for capacity; no node has handler "mail": true
}

// The database of this job is off each night. Its failures are on the list, and only a long outage pages.
func Example_jobThatDoesNotPage() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	syncStock := func(context.Context) error { return errors.New("the database is off") }

	job := chronos.Define(s, chronos.Job{
		ID: "sync", Schedule: chronos.Every(time.Hour), SucceedWithin: 18 * time.Hour,
		Labels: map[string]string{chronos.AlarmLabel: "off"},
	}, func(ctx context.Context, _ chronos.Execution, _ struct{}) error { return syncStock(ctx) })

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go s.Run(ctx)
	for range 10 {
		x, err := job.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
		if err != nil {
			panic(err)
		}
		if _, err := s.Wait(ctx, x.ID); err != nil {
			panic(err)
		}
	}
	found, err := s.Findings(ctx)
	if err != nil {
		panic(err)
	}
	for _, f := range found {
		if f.Subject.Job == "sync" {
			fmt.Println(f.Code, f.Severity)
		}
	}
	// Output: failing warning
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

// The history says what ran, and why something did not.
func ExampleScheduler_Executions() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.Put(ctx, chronos.Job{ID: "sync", Handler: "nobody-has-it-yet"}); err != nil {
		panic(err)
	}
	if _, err := s.Trigger(ctx, "sync", chronos.TriggerRequest{}); err != nil {
		panic(err)
	}
	if _, err := s.Trigger(ctx, "sync", chronos.TriggerRequest{}); err != nil { // the first one is unfinished
		panic(err)
	}

	for x, err := range s.Executions(ctx, chronos.Query{Job: "sync", Limit: 10}) { // newest first
		if err != nil {
			panic(err)
		}
		fmt.Printf("%s: reason %q, waits for %q\n", x.Status, x.Reason, x.Waiting)
	}
	// Output:
	// skipped: reason "overlap", waits for ""
	// pending: reason "", waits for "room"
}

func ExampleScheduler_Wait() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	answer := chronos.Define(s, chronos.Job{ID: "answer"}, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		chronos.SetOutput(ctx, []byte("42"))
		return nil
	})
	go s.Run(ctx)
	x, err := answer.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}

	patience, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	x, err = s.Wait(patience, x.ID)
	fmt.Println(x.Status, string(x.Output), err)
	// Output:
	// succeeded 42 <nil>
}

// A program that starts on a full disk frees space before it opens its scheduler.
func ExampleNew_fullDisk() {
	options := chronos.Options{InMemory: true}
	deleteOldExports := func() {}
	s, err := chronos.New(options)
	if errors.Is(err, chronos.ErrDiskFull) {
		deleteOldExports()
		s, err = chronos.New(options)
	}
	if err != nil {
		panic(err)
	}
	defer s.Close()
	fmt.Println(s.Status().DiskFull)
	// Output: false
}

// A job that deletes files also starts when the disk is full.
func ExampleJob_runOnFullDisk() {
	cleanup := chronos.Job{
		ID: "delete-old-exports", Handler: "delete-old-exports",
		Schedule: chronos.Every(time.Hour), RunOnFullDisk: true,
	}
	fmt.Println(cleanup.ID, cleanup.RunOnFullDisk)
	// Output: delete-old-exports true
}

// withPoisonedOrder returns a scheduler in which the first of three bookings of a hotel has failed, and waits for its retry.
func withPoisonedOrder() *chronos.Scheduler {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	job := chronos.Job{ID: "book", Retry: chronos.Retry{MaxAttempts: 5, Initial: time.Hour}}
	book := chronos.Define(s, job, func(context.Context, chronos.Execution, struct{}) error { return errors.New("no such room") })
	go s.Run(ctx)
	for range 3 {
		if _, err := book.Trigger(ctx, struct{}{}, chronos.TriggerRequest{Group: "hotel/7"}); err != nil {
			panic(err)
		}
	}
	for n := 0; n == 0; time.Sleep(time.Millisecond) {
		if n, err = s.CountExecutions(ctx, chronos.Query{Stage: chronos.StageRetrying}); err != nil {
			panic(err)
		}
	}
	return s
}

func ExampleScheduler_Kinds() {
	s := withPoisonedOrder()
	defer s.Close()
	kinds, err := s.Kinds(context.Background())
	if err != nil {
		panic(err)
	}
	for _, k := range kinds {
		fmt.Printf("%s: %d wait, %d retrying\n", k.Name, k.Backlog, k.Retrying)
	}
	// Output: book: 2 wait, 1 retrying
}

// Find the item that blocks others.
func ExampleScheduler_Groups() {
	s := withPoisonedOrder()
	defer s.Close()
	groups, err := s.Groups(context.Background(), chronos.GroupQuery{Oldest: true})
	if err != nil {
		panic(err)
	}
	for _, g := range groups {
		fmt.Printf("%s: %d wait behind %q\n", g.Name, g.Backlog, g.Blocker.Error)
	}
	// Output: hotel/7: 2 wait behind "no such room"
}

// page stands for your pager. The key identifies the alert.
func page(key, text string) { fmt.Println(text, "("+key+")") }

// watch reports jobs that have not succeeded in time.
func watch(ctx context.Context, s *chronos.Scheduler) {
	for ev := range s.Events(ctx) {
		if ev.Kind == chronos.EventJobOverdue {
			// ev.At is the same on all nodes, so that the pager can recognize repetitions.
			page(ev.Job+" "+ev.At.Format(time.RFC3339), ev.Job+" has not succeeded in time")
		}
	}
}

// A job that is reported if it does not succeed every day, whatever the cause.
func ExampleJob_overdue() {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		panic(err)
	}
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	go watch(ctx, s)

	_, err = s.Put(ctx, chronos.Job{
		ID:            "backup",
		Handler:       "backup",
		Schedule:      chronos.Cron("0 3 * * *").In(berlin),
		SucceedWithin: 26 * time.Hour, // a day of 25 hours in autumn, and an hour for the run
	})
	if err != nil {
		panic(err)
	}
	j, err := s.Get(ctx, "backup")
	if err != nil {
		panic(err)
	}
	fmt.Println(j.State.Overdue, j.State.SucceedBy.Sub(j.State.CreatedAt))
	// Output: false 26h0m0s
}

// Findings says what needs a person, and how to repair it.
func ExampleScheduler_Findings() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if err := s.Handle("pay", func(context.Context, chronos.Execution) error { return errors.New("the bank is closed") }); err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "payout", Handler: "pay"}); err != nil {
		panic(err)
	}
	go s.Run(ctx)
	x, err := s.Trigger(ctx, "payout", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, x.ID); err != nil {
		panic(err)
	}

	findings, err := s.Findings(ctx)
	if err != nil {
		panic(err)
	}
	for _, f := range findings {
		fmt.Printf("%s: %s %s: %s\n%s\n", f.Severity, f.Subject.Job, f.Code, f.Error, f.Repair)
	}
	// Output:
	// warning: payout failing: the bank is closed
	// fix the cause, then: chronos redrive payout --all; or accept it: chronos dismiss payout --all --owed
}
