package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

func ExampleScheduler_RetryNow() {
	s, ctx := withJobs(), context.Background()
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

func ExampleScheduler_RedriveAll_neverRan() {
	s, ctx := withJobs("bill"), context.Background()
	defer s.Close()
	go s.Run(ctx)

	// A customer signs up during a pause. The job lacks MisfireAll, so the first bill is skipped.
	err := s.Pause(ctx, "bill", "the prices are wrong")
	if err == nil {
		_, err = s.Schedule(ctx, "bill", "customer/7", chronos.Every(30*24*time.Hour).StartingAt(time.Now()), nil)
	}
	for skipped := 0; err == nil && skipped == 0; time.Sleep(time.Millisecond) {
		skipped, err = s.CountExecutions(ctx, chronos.Query{Job: "bill", NeverRan: true})
	}
	if err := errors.Join(err, s.Resume(ctx, "bill")); err != nil {
		panic(err)
	}

	for range 2 {
		n, err := s.RedriveAll(ctx, chronos.Query{Job: "bill", NeverRan: true})
		fmt.Println(n, err)
	}
	// Output:
	// 1 <nil>
	// 0 <nil>
}

func ExampleScheduler_DismissAll() {
	s, ctx := withJobs(), context.Background()
	defer s.Close()
	mail := chronos.Define(s, chronos.Job{ID: "mail"}, func(context.Context, chronos.Execution, string) error {
		return chronos.Permanent(errors.New("550 no such mailbox"))
	})
	go s.Run(ctx)

	x, err := mail.Trigger(ctx, "nobody@example.com", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	x, _ = s.Wait(ctx, x.ID)

	// No redrive would help.
	n, err := s.DismissAll(chronos.WithActor(ctx, "ann"), chronos.Query{Job: "mail", Error: "no such mailbox"})
	if err != nil {
		panic(err)
	}
	x, _ = s.Execution(ctx, x.ID)
	unrepaired, _ := s.UnrepairedFailures(ctx, "")
	fmt.Println(n, x.Status, x.DismissedBy, len(unrepaired))
	// Output: 1 failed ann 0
}

func ExampleScheduler_CancelGroup() {
	ctx := context.Background()
	s := withJobs("remind")
	defer s.Close()

	tomorrow := time.Now().AddDate(0, 0, 1)
	if _, err := s.TriggerAll(ctx, "remind", []chronos.TriggerRequest{{Group: "order/7", At: tomorrow}, {Group: "order/8", At: tomorrow}}); err != nil {
		panic(err)
	}
	fmt.Println(s.CancelGroup(ctx, "remind", "order/7"))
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
	if _, err := remind.Trigger(ctx, "see you soon", chronos.TriggerRequest{Group: "order/7", At: time.Now().AddDate(0, 0, 1)}); err != nil {
		panic(err)
	}
	fmt.Println(remind.Cancel(ctx, "order/7"))
	// Output: 1 <nil>
}

// withJobs returns a scheduler with jobs that run only when triggered, and whose handler is "mail".
func withJobs(ids ...string) *chronos.Scheduler {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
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
		if _, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: "customer/" + customer, At: time.Now().Add(time.Hour)}); err != nil {
			panic(err)
		}
	}
	fmt.Println(s.CancelAll(ctx, chronos.Query{Group: "customer/ann"}))
	// Output: 2 <nil>
}

// After an outage of the mail server, all that has failed runs again.
func ExampleScheduler_RedriveAll() {
	s := withJobs()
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
	_, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: "order/7", Payload: []byte("please pay"), At: time.Now().Add(time.Hour)})
	if err != nil {
		panic(err)
	}
	for x, err := range s.Executions(ctx, chronos.Query{Group: "order/7"}) {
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
		if x.Group != "order/3" {
			return fmt.Errorf("%s: the mail server is down", x.Group)
		}
		return nil
	})
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)
	for _, order := range []string{"order/1", "order/2", "order/3"} {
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
	// Output: "order/*: the mail server is down": 2 of 2 redriven, <nil>
}

// Has anybody been told of a failure?
func ExampleScheduler_Followers() {
	s, ctx := afterOutage(), context.Background()
	defer s.Close()
	if _, err := s.Put(ctx, chronos.Job{ID: "alert", Handler: "page", Follow: chronos.Follow{Job: "reminder", On: chronos.FollowFailure}}); err != nil {
		panic(err)
	}
	failed, err := s.Trigger(ctx, "reminder", chronos.TriggerRequest{Group: "order/4"})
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

// Sum up the last day in one step.
func ExampleScheduler_Activity() {
	s := afterOutage()
	defer s.Close()
	const day = 24 * time.Hour
	steps, err := s.Activity(context.Background(), chronos.ActivityQuery{Kind: "mail", Last: day, Step: day})
	if err != nil {
		panic(err)
	}
	fmt.Println(steps[0].Ended)
	// Output: map[failed:2 succeeded:1]
}

func ExampleScheduler_JobsOfKind() {
	s := withJobs("digest/1", "digest/2")
	defer s.Close()
	for job, err := range s.JobsOfKind(context.Background(), "mail", "") {
		fmt.Println(job.ID, job.State.Kind, err)
	}
	// Output:
	// digest/1 mail <nil>
	// digest/2 mail <nil>
}

// What has changed in the hour before the trouble?
func ExampleScheduler_NotableChanges() {
	ctx := context.Background()
	s := withJobs("mail")
	defer s.Close()
	if _, err := s.PauseAll(chronos.WithActor(ctx, "ann"), nil, "the database moves"); err != nil {
		panic(err)
	}

	trouble := time.Now()
	q := chronos.NotableChangeQuery{From: trouble.Add(-time.Hour), To: trouble, Kinds: []chronos.ChangeKind{chronos.ChangeJobsPaused, chronos.ChangeJobsEdited}}
	for c, err := range s.NotableChanges(ctx, q) {
		if err != nil {
			panic(err)
		}
		fmt.Printf("%s: %s %v, because %s\n", c.Actor, c.Kind, c.Jobs, c.Note)
	}
	// Output: ann: jobs.paused [mail], because the database moves
}

func ExampleWithNote() {
	ctx := context.Background()
	s := withJobs("mail")
	defer s.Close()
	if _, err := s.Trigger(ctx, "mail", chronos.TriggerRequest{Group: "order/17", At: time.Now().Add(time.Hour)}); err != nil {
		panic(err)
	}

	if _, err := s.CancelGroup(chronos.WithNote(ctx, "the order was a test"), "mail", "order/17"); err != nil {
		panic(err)
	}
	for c, err := range s.NotableChanges(ctx, chronos.NotableChangeQuery{Kinds: []chronos.ChangeKind{chronos.ChangeCanceled}}) {
		fmt.Println(c.Count, c.Group, c.Note, err)
	}
	// Output: 1 order/17 the order was a test <nil>
}

// A search has found no mail with this key. Was there none, or is it too long ago?
func ExampleScheduler_PrunedUpTo() {
	s := withJobs("mail")
	defer s.Close()

	switch upTo, err := s.PrunedUpTo(context.Background(), chronos.Query{Job: "mail", Key: "welcome/4711"}); {
	case err != nil:
		panic(err)
	case upTo.IsZero():
		fmt.Println("retention has removed no such mail")
	default:
		fmt.Println("retention may have removed it, if it ended by", upTo)
	}
	// Output: retention has removed no such mail
}

// A customer closes their account. Their items and their schedule have their ID as the group.
func ExampleScheduler_Erase() {
	ctx := context.Background()
	s := withJobs("mail")
	defer s.Close()
	reminder := chronos.TriggerRequest{Group: "customer/4711", Payload: []byte("ada@example.com"), At: time.Now().Add(time.Hour)}
	if _, err := s.Trigger(ctx, "mail", reminder); err != nil {
		panic(err)
	}
	if _, err := s.Schedule(ctx, "mail", "customer/4711", chronos.Cron("@yearly"), []byte("ada@example.com")); err != nil {
		panic(err)
	}

	if err := closeAccount(ctx, s); err != nil {
		panic(err)
	}
	for c, err := range s.Changes(ctx, chronos.ChangeQuery{Limit: 1}) {
		fmt.Println(c.Actor, c.Kind, c.Note, c.Erased, err)
	}
	// Output:
	// account page erased a group 1 <nil>
}

func closeAccount(ctx context.Context, s *chronos.Scheduler) error {
	ctx = chronos.WithActor(ctx, "account page")
	if _, err := s.Erase(ctx, "customer/4711"); err != nil {
		return err // repeat the call: it continues with what is left
	}
	return nil
}

// The backlog is canceled, and the reminder for tomorrow stays.
func ExamplePhase() {
	s, ctx := withJobs(), context.Background()
	defer s.Close()
	if _, err := s.Put(ctx, chronos.Job{ID: "mail", Handler: "mail", Parallel: 2}); err != nil {
		panic(err)
	}
	if _, err := s.TriggerAll(ctx, "mail", []chronos.TriggerRequest{{}, {}, {At: time.Now().Add(24 * time.Hour)}}); err != nil {
		panic(err)
	}

	canceled, err := s.CancelAll(ctx, chronos.Query{Job: "mail", Phase: chronos.PhaseDue})
	if err != nil {
		panic(err)
	}
	booked, _ := s.CountExecutions(ctx, chronos.Query{Job: "mail", Phase: chronos.PhaseBooked})
	fmt.Println(canceled, booked)
	// Output: 2 1
}
