package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// A job that pauses itself after three failures in a row, is paused during a maintenance, and
// skips its next run.
func Example_pause() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := chronos.WithActor(context.Background(), "ann")
	job, err := s.Put(ctx, chronos.Job{ID: "report", Handler: "report", Schedule: chronos.Cron("0 9 * * *"), PauseAfterFailures: 3})
	if err != nil {
		panic(err)
	}

	// The call names the run that ann has seen. If it has started meanwhile, the error is ErrConflict.
	if err := s.SkipRun(ctx, "report", job.State.NextDue); err != nil {
		panic(err)
	}
	if err := s.PauseUntil(ctx, "report", time.Now().Add(2*time.Hour), "database maintenance"); err != nil {
		panic(err)
	}
	if job, err = s.Get(ctx, "report"); err != nil {
		panic(err)
	}
	fmt.Println(job.State.PausedBy, "for:", job.State.PauseNote)

	if err := s.Resume(ctx, "report"); err != nil { // ends the pause, and skips nothing
		panic(err)
	}
	if job, err = s.Get(ctx, "report"); err != nil {
		panic(err)
	}
	fmt.Println(job.State.Paused, job.State.SkipDue.IsZero())
	// Output:
	// ann for: database maintenance
	// false true
}

// Changes says who paused a job, and why.
func ExampleScheduler_Changes() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	deployment := chronos.WithActor(context.Background(), "deployment 12")
	if _, err := s.Put(deployment, chronos.Job{ID: "report", Handler: "report", PauseAfterFailures: 3}); err != nil {
		panic(err)
	}
	ann := chronos.WithActor(context.Background(), "ann")
	if err := s.Pause(ann, "report", "wrong figures"); err != nil {
		panic(err)
	}
	for c, err := range s.Changes(ann, chronos.ChangeQuery{Job: "report", Limit: 10}) {
		if err != nil {
			panic(err)
		}
		fmt.Printf("%s by %s %q\n", c.Kind, c.Actor, c.Note)
	}
	// Output:
	// job.paused by ann "wrong figures"
	// job.put by deployment 12 ""
}
