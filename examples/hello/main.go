// Hello is a tour of about ten seconds. It shows jobs that run, one that fails and is retried, one
// that is skipped because it is still running, and their history. Start it a second time: it
// continues with the same directory, and runs what was missed meanwhile. You can also kill it
// with -9 in the middle.
//
//	go run ./examples/hello
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

// define gives the scheduler its jobs. A program does this at every start.
func define(s *chronos.Scheduler, out *printer) {
	s.Func("greet", chronos.Every(2*time.Second), func(context.Context) error {
		out.event("greet", "says hello")
		return nil
	})

	// It is due again while it still runs. By default, that due time is skipped.
	s.Func("slow", chronos.Every(2*time.Second), func(ctx context.Context) error {
		out.event("slow", "starts, and takes 3 seconds")
		select {
		case <-time.After(3 * time.Second):
			return nil
		case <-ctx.Done(): // the process is asked to stop
			return ctx.Err()
		}
	})

	// Define takes a whole job. This one has retries, and no payload.
	shaky := chronos.Job{ID: "shaky", Schedule: chronos.Every(5 * time.Second), Retry: chronos.Retry{MaxAttempts: 4, NoJitter: true}}
	chronos.Define(s, shaky, func(_ context.Context, x chronos.Execution, _ struct{}) error {
		if x.Attempt%2 == 1 {
			return errors.New("no luck")
		}
		out.event("shaky", "works this time, at attempt %d", x.Attempt)
		return nil
	})
}

func main() {
	dir := flag.String("dir", defaultDir(), "where the jobs and their history are kept")
	length := flag.Duration("for", 10*time.Second, "how long to watch")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := show(ctx, os.Stdout, *dir, *length)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// defaultDir returns the same directory at every start.
func defaultDir() string {
	if cache, err := os.UserCacheDir(); err == nil {
		return filepath.Join(cache, "chronos-hello")
	}
	return filepath.Join(os.TempDir(), "chronos-hello")
}

// show runs the demo's jobs in dir for the given time, and prints their events and then their
// history.
func show(ctx context.Context, w io.Writer, dir string, length time.Duration) (err error) {
	out := &printer{w: w}
	s, err := chronos.New(chronos.Options{
		Dir:    dir,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()

	out.line("Chronos keeps everything in %s", dir)
	if err := printEarlierStarts(ctx, out, s); err != nil {
		return err
	}
	define(s, out)

	out.line("Running for %v:", length)
	watching, stop := context.WithCancel(context.Background())
	events := s.Events(watching)
	var watcher sync.WaitGroup
	watcher.Go(func() { watch(out, events) })

	running, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	err = s.Run(running) // runs jobs until running ends, then lets running ones finish
	stop()
	watcher.Wait()
	if err != nil {
		return err
	}
	return printHistory(context.WithoutCancel(ctx), out, s, dir)
}

// printEarlierStarts shows what the directory has from earlier starts.
func printEarlierStarts(ctx context.Context, out *printer, s *chronos.Scheduler) error {
	var ran, missed int
	var last time.Time
	for x, err := range s.Executions(ctx, chronos.Query{}) {
		if err != nil {
			return err
		}
		switch {
		case x.Ran():
			ran++
		case x.Status == chronos.StatusMissed:
			missed += x.Count
		}
		if x.EndedAt.After(last) {
			last = x.EndedAt
		}
	}
	if ran == 0 {
		out.line("The directory is new. Start this program again to see what it keeps.\n")
		return nil
	}
	out.line("The directory has %d executions from earlier starts, and %d missed due times. The last record is %v old.",
		ran, missed, time.Since(last).Round(time.Second))
	for job, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return err
		}
		if due := job.State.NextDue; due.Before(time.Now()) && !due.IsZero() {
			out.line("  %-6s  was due at %s, when this program was not running: it runs late, once", job.ID, clock(due))
		}
	}
	out.line("")
	return nil
}

// watch prints the events that handlers do not print themselves.
func watch(out *printer, events <-chan chronos.Event) {
	for ev := range events {
		x := ev.Execution
		switch {
		case ev.Kind == chronos.EventExecutionRetrying:
			out.event(ev.Job, "failed (%s), and is retried at %s", x.Error, clock(x.ReadyAt))
		case ev.Kind != chronos.EventExecutionEnded: // not printed
		case x.Status == chronos.StatusSkipped:
			out.event(ev.Job, "is due, but still running: skipped")
		case x.Status == chronos.StatusMissed:
			out.event(ev.Job, "missed %d due times, from %s to %s", x.Count, clock(x.Due), clock(x.RangeTo))
		case x.Status != chronos.StatusSucceeded:
			out.event(ev.Job, "ended: %s %s", x.Status, x.Error)
		}
	}
}

// printHistory prints the newest records.
func printHistory(ctx context.Context, out *printer, s *chronos.Scheduler, dir string) error {
	out.line("\nThe history, newest first. It has a record for every due time, run or not:")
	out.line("  %-10s  %-6s  %s", "due", "job", "status")
	for x, err := range s.Executions(ctx, chronos.Query{Limit: 25}) {
		if err != nil {
			return err
		}
		note := ""
		switch {
		case x.Count > 1:
			note = fmt.Sprintf("%d due times until %s (%s)", x.Count, clock(x.RangeTo), x.Reason)
		case x.Attempt > 1:
			note = fmt.Sprintf("%d attempts; the first %s", x.Attempt, x.Attempts[0].Status)
		case x.Reason != "":
			note = string(x.Reason)
		}
		out.line("%s", strings.TrimRight(fmt.Sprintf("  %-10s  %-6s  %-9s  %s", clock(x.Due), x.Job, x.Status, note), " "))
	}
	out.line("\nStart it again, and it continues from here. To begin from scratch, remove %s", dir)
	return nil
}

func clock(t time.Time) string { return t.Local().Format("15:04:05.0") }

// printer writes whole lines, because handlers run concurrently.
type printer struct {
	mu sync.Mutex
	w  io.Writer
}

func (p *printer) line(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.w, format+"\n", args...)
}

func (p *printer) event(job, format string, args ...any) {
	p.line("  %s  %-6s  %s", clock(time.Now()), job, fmt.Sprintf(format, args...))
}
