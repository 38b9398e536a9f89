package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// An unchanged job gets no new version. With Version set, Put is a compare and swap.
func ExampleScheduler_Put() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	job := chronos.Job{
		ID:       "billing/close-month",
		Schedule: chronos.Cron("0 6 1 * *"),
		Handler:  "close-month",
		Overlap:  chronos.OverlapBufferOne,
		Retry:    chronos.Retry{MaxAttempts: 5},
		Labels:   map[string]string{"team": "billing"},
	}
	for range 2 {
		stored, err := s.Put(ctx, job)
		if err != nil {
			panic(err)
		}
		fmt.Println("version", stored.Version)
	}

	job.Timeout = time.Hour
	job.Version = 1 // the version that we have seen
	stored, err := s.Put(ctx, job)
	if err != nil {
		panic(err)
	}
	fmt.Println("version", stored.Version)

	_, err = s.Put(ctx, job) // still says 1
	fmt.Println(errors.Is(err, chronos.ErrConflict), err)

	job.Version, job.Schedule = 0, chronos.Cron("0 6 31 2 *")
	_, err = s.Put(ctx, job)
	var field *chronos.FieldError
	fmt.Println(errors.As(err, &field), field.Field)
	// Output:
	// version 1
	// version 1
	// version 2
	// true chronos: conflict: job "billing/close-month" is at version 2, not 1
	// true Job.Schedule
}

func ExampleScheduler_Jobs() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	changed, err := s.PutAll(ctx, []chronos.Job{
		{ID: "close-month", Handler: "h", Labels: map[string]string{"team": "billing"}},
		{ID: "dunning", Handler: "h", Labels: map[string]string{"team": "billing"}},
		{ID: "vacuum", Handler: "h", Labels: map[string]string{"team": "data"}},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(changed, "put")
	for job, err := range s.Jobs(ctx, chronos.Selector{"team": "billing"}) {
		if err != nil {
			panic(err)
		}
		fmt.Println(job.ID)
	}
	// Output:
	// 3 put
	// close-month
	// dunning
}

// A paused job is not due. Trigger still runs it.
func ExampleScheduler_Pause() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := chronos.WithActor(context.Background(), "alice")
	if _, err := s.Put(ctx, chronos.Job{ID: "sync", Schedule: chronos.Every(time.Hour), Handler: "sync"}); err != nil {
		panic(err)
	}

	if err := s.Pause(ctx, "sync", "the other side is down"); err != nil {
		panic(err)
	}
	job, err := s.Get(ctx, "sync")
	if err != nil {
		panic(err)
	}
	fmt.Printf("paused by %s: %s; due: %t\n", job.State.PausedBy, job.State.PauseNote, !job.State.NextDue.IsZero())

	if err := s.Resume(ctx, "sync"); err != nil {
		panic(err)
	}
	job, err = s.Get(ctx, "sync")
	if err != nil {
		panic(err)
	}
	fmt.Printf("paused: %t; due: %t\n", job.State.Paused, !job.State.NextDue.IsZero())
	// Output:
	// paused by alice: the other side is down; due: false
	// paused: false; due: true
}

// Chronos keeps all versions of a job, with the actor and the note of each.
func ExampleScheduler_Rollback() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := chronos.WithActor(context.Background(), "alice")

	job := chronos.Job{ID: "sync", Schedule: chronos.Every(time.Hour), Handler: "sync"}
	if _, err := s.Put(ctx, job); err != nil {
		panic(err)
	}
	job.Schedule, job.Note = chronos.Every(time.Minute), "customers wait"
	if _, err := s.Put(ctx, job); err != nil {
		panic(err)
	}
	now, err := s.Rollback(chronos.WithActor(ctx, "bob"), "sync", 1)
	if err != nil {
		panic(err)
	}
	fmt.Println("now", now.Schedule)

	for v, err := range s.Versions(ctx, "sync") {
		if err != nil {
			panic(err)
		}
		fmt.Printf("%d %s %s rolled back to %d %q\n", v.Number, v.Actor, v.Job.Schedule, v.RolledBackTo, v.Note)
	}
	// Output:
	// now @every 1h0m0s
	// 1 alice @every 1h0m0s rolled back to 0 ""
	// 2 alice @every 1m0s rolled back to 0 "customers wait"
	// 3 bob @every 1h0m0s rolled back to 1 ""
}

// Here, a program adapts a job every minute. Chronos keeps its newest 20 versions, and those of the last
// hour.
func ExampleRetention() {
	s, err := chronos.New(chronos.Options{
		InMemory:  true,
		Retention: chronos.Retention{Age: 7 * 24 * time.Hour}, // of all jobs
	})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	job, err := s.Put(context.Background(), chronos.Job{
		ID: "price", Schedule: chronos.Every(time.Second), Handler: "price",
		Retention: chronos.Retention{Count: 100, Versions: 20},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(job.Retention.Count, "executions,", job.Retention.Versions, "versions")
	// Output: 100 executions, 20 versions
}

// Jobs with the same key share its slots in the whole cluster. Here, at most two jobs of a tenant
// run at once.
func ExampleConcurrency() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	for _, report := range []string{"daily", "weekly", "monthly"} {
		_, err := s.Put(ctx, chronos.Job{
			ID:          "tenant-7/" + report,
			Handler:     "report",
			Concurrency: chronos.Concurrency{Key: "tenant-7", Limit: 2},
		})
		if err != nil {
			panic(err)
		}
		x, err := s.Trigger(ctx, "tenant-7/"+report, chronos.TriggerRequest{})
		if err != nil {
			panic(err)
		}
		fmt.Println(x.Job, x.Status, x.Waiting)
	}
	// Output:
	// tenant-7/daily pending room
	// tenant-7/weekly pending room
	// tenant-7/monthly pending key
}

// A job runs only on nodes with its labels.
func ExamplePlacement() {
	s, err := chronos.New(chronos.Options{InMemory: true, Labels: map[string]string{"zone": "eu-1"}})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	if err := s.Handle("sweep", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()

	for _, zone := range []string{"eu-1", "us-2"} {
		_, err := s.Put(ctx, chronos.Job{
			ID:        "sweep-" + zone,
			Handler:   "sweep",
			Placement: chronos.Placement{Labels: map[string]string{"zone": zone}},
		})
		if err != nil {
			panic(err)
		}
	}
	here, err := s.Trigger(ctx, "sweep-eu-1", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	here, err = s.Wait(ctx, here.ID)
	if err != nil {
		panic(err)
	}
	there, err := s.Trigger(ctx, "sweep-us-2", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	fmt.Println(here.Job, here.Status, "on", here.Node)
	fmt.Println(there.Job, there.Status, there.Waiting)

	stop()
	if err := <-done; err != nil {
		panic(err)
	}
	// Output:
	// sweep-eu-1 succeeded on local
	// sweep-us-2 pending room
}

// Diff shows what an edit changes. Secrets stay hidden.
func ExampleJob_Diff() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	before, err := s.Put(ctx, chronos.Job{ID: "report", Webhook: &chronos.Webhook{URL: "https://example.com"}})
	if err != nil {
		panic(err)
	}
	edit := before
	edit.Timeout, edit.Labels = time.Minute, map[string]string{"team": "sales"}
	edit.Webhook = &chronos.Webhook{URL: "https://example.com", Bearer: "hunter2"}
	after, _, err := s.Check(ctx, edit)
	if err != nil {
		panic(err)
	}
	for _, change := range before.Diff(after) {
		fmt.Println(change)
	}
	for _, change := range before.Diff(edit) { // also if it was not read
		if change.Field == "webhook.bearer" {
			fmt.Println(change.After)
		}
	}
	// Output:
	// labels[team]: not set -> sales
	// timeout: not set -> 1m0s
	// webhook.bearer: not set -> [secret]
	// [secret]
}
