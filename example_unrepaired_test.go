package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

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
