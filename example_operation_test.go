package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

// A service finishes its handlers and its requests before it closes the scheduler.
func ExampleScheduler_Close_afterTheServer() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	server := &http.Server{Handler: http.NewServeMux()} // yours is serving in a goroutine
	mail := chronos.Queue(s, "mail", func(ctx context.Context, to string) error {
		stop() // as SIGTERM does
		fmt.Println("sent to", to, "interrupted:", ctx.Err() != nil)
		return nil
	})
	if err := mail.Enqueue(ctx, "ada@example.com"); err != nil {
		panic(err)
	}

	err = s.Run(ctx) // ctx comes from signal.NotifyContext, and ends on Ctrl-C or SIGTERM
	patience, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err = errors.Join(err, server.Shutdown(patience), s.Close()) // in this order
	fmt.Println(err)
	// Output:
	// sent to ada@example.com interrupted: false
	// <nil>
}

// Each job keeps its whole history for 90 days, however busy it is.
func ExampleRetention_ninetyDays() {
	dir, err := os.MkdirTemp("", "chronos")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	s, err := chronos.New(chronos.Options{
		Dir:       dir,
		Retention: chronos.Retention{Age: 90 * 24 * time.Hour, Count: -1}, // keep all of the last 90 days
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(s.Close())
	// Output: <nil>
}

// A program without Prometheus wakes somebody for alarms, and not for a single failed item.
func ExampleScheduler_Findings_onlyAlarms() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	wakeSomebody := func(text, repair string) { fmt.Println(text, repair) }
	check := func(ctx context.Context) error {
		findings, err := s.Findings(ctx)
		if err != nil {
			return err
		}
		for _, f := range findings {
			if f.Severity == chronos.SeverityCritical { // an alarm; a healthy service has other findings
				wakeSomebody(f.Text, f.Repair)
			}
		}
		fmt.Println("findings:", len(findings))
		return nil
	}

	ctx := context.Background()
	mail := chronos.Queue(s, "mail", func(context.Context, string) error {
		return chronos.Permanent(errors.New("no such mailbox"))
	})
	go s.Run(ctx)
	x, err := mail.Trigger(ctx, "nobody@example.com", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	if _, err := s.Wait(ctx, x.ID); err != nil {
		panic(err)
	}
	if err := check(ctx); err != nil {
		panic(err)
	}
	// Output: findings: 1
}

// After an upgrade, a program that will not go back to the previous release can get the new rules at once.
func ExampleScheduler_RaiseLevel() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	fmt.Println(s.RaiseLevel(context.Background()))
	// Output: <nil>
}
