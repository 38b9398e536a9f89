package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// The first mail waits an hour for its retry, and the second does not wait for it.
func ExampleDefine_parallel() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	send := func(_ context.Context, _ chronos.Execution, to string) error {
		if to == "full@example.com" {
			return chronos.RetryAfter(time.Hour, errors.New("mailbox is full"))
		}
		fmt.Println("sent to", to)
		return nil
	}

	mail := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 20, Retry: chronos.Retry{MaxAttempts: 10}}, send)
	stored, err := mail.TriggerAll(ctx, []string{"full@example.com", "shop@example.com"}, nil)
	runUntilEnded(s, err, stored[1:]...)
	// Output: sent to shop@example.com
}

func ExampleScheduler_RetryNow() {
	s, ctx := newInMemory(), context.Background()
	defer s.Close()
	mail := chronos.Define(s, chronos.Job{ID: "mail", Retry: chronos.Retry{MaxAttempts: 10}}, func(_ context.Context, x chronos.Execution, _ string) error {
		if x.Attempt == 1 {
			return chronos.RetryAfter(time.Hour, errors.New("the provider is down"))
		}
		return nil
	})
	go s.Run(ctx)

	x, err := mail.Trigger(ctx, "ada@example.com", chronos.TriggerRequest{})
	for ; err == nil && x.Stage != chronos.StageRetrying; time.Sleep(time.Millisecond) {
		x, err = s.Execution(ctx, x.ID)
	}
	// The outage is over.
	n, err := s.RetryNow(ctx, chronos.Query{Job: "mail"})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	fmt.Println(n, x.Status, x.Attempt, err)
	// Output: 1 succeeded 2 <nil>
}

func ExampleScheduler_PauseGroup() {
	s, ctx := newInMemory(), context.Background()
	defer s.Close()
	sync := chronos.Define(s, chronos.Job{ID: "sync"}, printText)
	other, err := sync.Trigger(ctx, "contacts", chronos.TriggerRequest{Group: "tenant-8"}) // before Run, this stores the job
	if err != nil {
		panic(err)
	}

	if err := s.PauseGroup(ctx, "sync", "tenant-7", "its server is moving"); err != nil { // it needs no items yet
		panic(err)
	}
	held, err := sync.Trigger(ctx, "contacts", chronos.TriggerRequest{Group: "tenant-7"})
	fmt.Println(held.Group, "is", held.Waiting)
	runUntilEnded(s, err, other)
	// Output:
	// tenant-7 is paused
	// tenant-8: contacts
}

func ExampleScheduler_ResumeGroup() {
	s, ctx := newInMemory(), context.Background()
	defer s.Close()
	x, err := chronos.Define(s, chronos.Job{ID: "sync"}, printText).Trigger(ctx, "contacts", chronos.TriggerRequest{Group: "tenant-7"})
	if err != nil {
		panic(err)
	}
	if err := s.PauseGroup(ctx, "sync", "tenant-7", "its server is moving"); err != nil {
		panic(err)
	}
	x, err = s.Execution(ctx, x.ID)
	fmt.Println(x.Waiting, err)

	runUntilEnded(s, s.ResumeGroup(ctx, "sync", "tenant-7"), x)
	// Output:
	// paused <nil>
	// tenant-7: contacts
}

// The withdrawal waits until the deposit is repaired.
func ExampleScheduler_PausedGroups() {
	s, ctx := newInMemory(), context.Background()
	defer s.Close()
	book := chronos.Define(s, chronos.Job{ID: "book", PauseGroupOnFailure: true}, func(ctx context.Context, x chronos.Execution, entry string) error {
		if entry == "deposit 50" && x.Attempt == 1 {
			return errors.New("the bank is down")
		}
		return printText(ctx, x, entry)
	})
	go s.Run(ctx)

	stored, err := book.TriggerAll(ctx, []string{"deposit 50", "withdraw 20"}, func(string) chronos.TriggerRequest {
		return chronos.TriggerRequest{Group: "account-1"}
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, stored[0].ID); err != nil {
		panic(err)
	}
	for paused, err := range s.PausedGroups(ctx, "book") {
		if err != nil {
			panic(err)
		}
		fmt.Println(paused.Group, "is paused by", paused.PausedBy)
		if _, err := s.Redrive(ctx, paused.Failed); err != nil {
			panic(err)
		}
	}
	if _, err := s.Wait(ctx, stored[1].ID); err != nil {
		panic(err)
	}
	// Output:
	// account-1 is paused by chronos
	// account-1: deposit 50
	// account-1: withdraw 20
}

func ExampleScheduler_CancelGroup() {
	ctx := context.Background()
	s := withJobs("remind")
	defer s.Close()

	tomorrow := time.Now().AddDate(0, 0, 1)
	if _, err := s.TriggerAll(ctx, "remind", []chronos.TriggerRequest{{Group: "order-7", At: tomorrow}, {Group: "order-8", At: tomorrow}}); err != nil {
		panic(err)
	}
	fmt.Println(s.CancelGroup(ctx, "remind", "order-7"))
	_, err := s.CancelGroup(ctx, "remind", "")
	fmt.Println(errors.Is(err, chronos.ErrInvalid))
	// Output:
	// 1 <nil>
	// true
}

func ExampleTypedJob_Cancel() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	remind := chronos.Define(s, chronos.Job{ID: "remind"}, func(context.Context, chronos.Execution, string) error { return nil })
	if _, err := remind.Trigger(ctx, "see you soon", chronos.TriggerRequest{Group: "order-7", At: time.Now().AddDate(0, 0, 1)}); err != nil {
		panic(err)
	}
	fmt.Println(remind.Cancel(ctx, "order-7"))
	// Output: 1 <nil>
}

// withJobs returns a scheduler with jobs that run only when triggered, and whose handler is "mail".
func withJobs(ids ...string) *chronos.Scheduler {
	s := newInMemory()
	for _, id := range ids {
		if _, err := s.Put(context.Background(), chronos.Job{ID: id, Handler: "mail"}); err != nil {
			panic(err)
		}
	}
	return s
}

// A customer leaves, and none of their reminders is sent.
func ExampleScheduler_CancelAll() {
	s, ctx := withJobs("reminder"), context.Background()
	defer s.Close()
	for _, customer := range []string{"ann", "bob", "ann"} {
		if _, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: customer, At: time.Now().Add(time.Hour)}); err != nil {
			panic(err)
		}
	}
	fmt.Println(s.CancelAll(ctx, chronos.Query{Group: "ann"}))
	// Output: 2 <nil>
}

// After an outage of the mail server, all that has failed runs again.
func ExampleScheduler_RedriveAll() {
	s := newInMemory()
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var fixed atomic.Bool
	report := chronos.Define(s, chronos.Job{ID: "report"}, func(context.Context, chronos.Execution, struct{}) error {
		if !fixed.Load() {
			return errors.New("the mail server is down")
		}
		return nil
	})
	go s.Run(ctx)
	for range 3 {
		x, err := report.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
		if err != nil {
			panic(err)
		}
		if _, err := s.Wait(ctx, x.ID); err != nil {
			panic(err)
		}
	}
	fixed.Store(true)

	n, err := s.RedriveAll(ctx, chronos.Query{
		Job:       "report",
		Status:    []chronos.Status{chronos.StatusFailed, chronos.StatusTimedOut}, // not StatusLost: its work may be done
		EndedFrom: time.Now().Add(-24 * time.Hour),
	})
	fmt.Println(n, err)
	// Output: 3 <nil>
}

// What will the reminder for an order say?
func ExampleScheduler_Payload() {
	s, ctx := withJobs("reminder"), context.Background()
	defer s.Close()
	_, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: "order-7", Payload: []byte("please pay"), At: time.Now().Add(time.Hour)})
	if err != nil {
		panic(err)
	}
	for x, err := range s.Executions(ctx, chronos.Query{Group: "order-7"}) {
		if err != nil {
			panic(err)
		}
		payload, err := s.Payload(ctx, x.ID)
		fmt.Println(string(payload), err)
	}
	// Output: please pay <nil>
}

func ExampleScheduler_CountJobs() {
	s, ctx := withJobs("invoice", "reminder"), context.Background()
	defer s.Close()
	if err := s.Pause(ctx, "invoice", "charges twice"); err != nil {
		panic(err)
	}
	n, err := s.CountJobs(ctx)
	fmt.Println(n.Paused, "of", n.Total, err)
	// Output: 1 of 2 <nil>
}

func ExampleScheduler_JobsWith() {
	s, ctx := withJobs("invoice", "reminder"), context.Background()
	defer s.Close()
	if err := s.Pause(ctx, "invoice", "charges twice"); err != nil {
		panic(err)
	}
	for job, err := range s.JobsWith(ctx, chronos.JobPaused, "") {
		if err != nil {
			panic(err)
		}
		fmt.Println(job.ID, job.State.PauseNote)
	}
	// Output: invoice charges twice
}

// redriveFailed runs a job's failed executions of the last day again, one after the other.
func redriveFailed(ctx context.Context, s *chronos.Scheduler, job string) error {
	failed := chronos.Query{
		Job:       job,
		Status:    []chronos.Status{chronos.StatusFailed, chronos.StatusTimedOut}, // not StatusLost: its work may be done
		EndedFrom: time.Now().Add(-24 * time.Hour),
	}
	for x, err := range s.Executions(ctx, failed) {
		if err != nil {
			return err
		}
		fmt.Println(x.Job, "failed:", x.Error)
		if _, err := s.Redrive(ctx, x.ID); err != nil {
			return err
		}
		if _, err := s.Wait(ctx, x.ID); err != nil {
			return err
		}
	}
	return nil
}

// After the cause is fixed, what failed runs again, under the same ID.
func ExampleScheduler_Redrive() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var fixed atomic.Bool
	report := chronos.Define(s, chronos.Job{ID: "report"}, func(context.Context, chronos.Execution, struct{}) error {
		if !fixed.Load() {
			return errors.New("the mail server is down")
		}
		return nil
	})
	go s.Run(ctx)
	x, err := report.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, x.Attempt)

	fixed.Store(true)
	if err := redriveFailed(ctx, s, "report"); err != nil {
		panic(err)
	}
	x, err = s.Execution(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, x.Attempt)
	// Output:
	// failed 1
	// report failed: the mail server is down
	// succeeded 2
}

// afterOutage returns a scheduler whose job "reminder" has failed for two orders, and then succeeded for a third.
func afterOutage() *chronos.Scheduler {
	s, ctx := withJobs("reminder"), context.Background()
	err := s.Handle("mail", func(_ context.Context, x chronos.Execution) error {
		if x.Group != "order-3" {
			return fmt.Errorf("%s: the mail server is down", x.Group)
		}
		return nil
	})
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)
	for _, order := range []string{"order-1", "order-2", "order-3"} {
		x, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: order})
		if err != nil {
			panic(err)
		}
		if _, err := s.Wait(ctx, x.ID); err != nil {
			panic(err)
		}
	}
	return s
}

// The last reminder has succeeded, but two customers still wait for theirs.
func ExampleScheduler_UnrepairedFailures() {
	s := afterOutage()
	defer s.Close()
	byJob, err := s.UnrepairedFailures(context.Background(), "")
	fmt.Println(byJob["reminder"].Count, err)
	// Output: 2 <nil>
}

func ExampleScheduler_CountExecutions() {
	s := afterOutage()
	defer s.Close()
	fmt.Println(s.CountExecutions(context.Background(), chronos.Query{Stage: chronos.StageSucceeded}))
	// Output: 1 <nil>
}

// Find the causes of failures, and repair them one by one.
func ExampleScheduler_ErrorGroups() {
	s, ctx := afterOutage(), context.Background()
	defer s.Close()
	groups, err := s.ErrorGroups(ctx, chronos.Query{Job: "reminder"})
	if err != nil {
		panic(err)
	}
	for _, g := range groups {
		n, err := s.RedriveAll(ctx, chronos.Query{Job: "reminder", Stage: chronos.StageFailed, ErrorGroup: g.Pattern})
		fmt.Printf("%q: %d of %d redriven, %v\n", g.Pattern, n, g.Count, err)
	}
	// Output: "*: the mail server is down": 2 of 2 redriven, <nil>
}

// Has anybody been told of a failure?
func ExampleScheduler_Followers() {
	s, ctx := afterOutage(), context.Background()
	defer s.Close()
	if _, err := s.Put(ctx, chronos.Job{ID: "alert", Handler: "page", Follow: chronos.Follow{Job: "reminder", On: chronos.FollowFailure}}); err != nil {
		panic(err)
	}
	failed, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: "order-4"})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, failed.ID); err != nil {
		panic(err)
	}
	for x, err := range s.Followers(ctx, failed.ID) {
		fmt.Println(x.Job, x.Stage, err)
	}
	// Output: alert waiting <nil>
}

func ExampleScheduler_WaitingTriggers() {
	s, ctx := withJobs("reminder"), context.Background()
	defer s.Close()
	for _, days := range []int{3, 1} {
		if _, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{At: time.Now().Add(time.Duration(days) * 24 * time.Hour)}); err != nil {
			panic(err)
		}
	}
	for t, err := range s.WaitingTriggers(ctx, "reminder") {
		fmt.Println(time.Until(t.At).Round(time.Hour), err)
	}
	// Output:
	// 24h0m0s <nil>
	// 72h0m0s <nil>
}
