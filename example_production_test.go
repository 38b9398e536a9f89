package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// A service on one machine survives the loss of its disk.
func ExampleBackups_oneMachine() {
	ctx := context.Background()
	volume, err := os.MkdirTemp("", "backups") // your store is outside the machine
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(volume)
	store := backup.Dir(volume)

	for range 2 {
		dir, err := os.MkdirTemp("", "chronos") // the second machine has an empty disk, too
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		var probes chronos.Probes
		s, err := chronos.NewContext(ctx, chronos.Options{
			Dir:     dir,
			Probes:  &probes,
			Backups: &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}},
		})
		if err != nil {
			panic(err)
		}
		_, err = s.Get(ctx, "report")
		fmt.Println("the job exists:", err == nil)
		_, err = s.Put(ctx, chronos.Job{ID: "report", Handler: "report"})
		if err := errors.Join(err, s.Close()); err != nil {
			panic(err)
		}
	}
	// Output:
	// the job exists: false
	// the job exists: true
}

// A program defines its jobs at every start, and Run makes the stored jobs match.
func ExampleDefine_atEveryStart() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	sendReport := func(context.Context) error { return nil }
	fetchRates := func(context.Context, chronos.Execution, struct{}) error {
		stop() // so that the example ends
		return nil
	}

	s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI"), sendReport)
	chronos.Define(s, chronos.Job{ID: "rates", Schedule: chronos.Every(time.Hour), RunAtStart: true}, fetchRates)
	if err := s.Run(ctx); err != nil {
		panic(err)
	}
	for job, err := range s.Jobs(context.Background(), nil) {
		fmt.Println(job.ID, err)
	}
	// Output:
	// rates <nil>
	// report <nil>
}
