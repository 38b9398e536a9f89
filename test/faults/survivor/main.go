// Survivor checks the directory of the README's program, which .ci/systems has killed and restarted on a
// machine in Berlin's time zone. It also checks that the directory keeps a schedule in local time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/chronos-go/chronos"
)

func main() {
	dir := flag.String("dir", "", "the data directory")
	killed := flag.Int64("killed", 0, "the time of the first kill, in Unix nanoseconds")
	flag.Parse()
	if err := run(context.Background(), *dir, time.Unix(0, *killed)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string, killed time.Time) error {
	if runtime.GOOS == "windows" { // wine takes its zone from TZ, which a real Windows does not have
		if err := os.Unsetenv("TZ"); err != nil {
			return err
		}
	}
	s, err := chronos.New(chronos.Options{Dir: dir})
	if err != nil {
		return err
	}
	errHistory := checkHistory(ctx, s, killed)
	errLocalTime := checkLocalTime(ctx, s)
	return errors.Join(errHistory, errLocalTime, s.Close())
}

// checkHistory checks that the job is older than the kill, and has succeeded before and after it.
func checkHistory(ctx context.Context, s *chronos.Scheduler, killed time.Time) error {
	job, err := s.Get(ctx, "greet")
	if err != nil {
		return err
	}
	var before, after int
	for x, err := range s.Executions(ctx, chronos.Query{Job: job.ID, Status: []chronos.Status{chronos.StatusSucceeded}}) {
		switch {
		case err != nil:
			return err
		case x.EndedAt.Before(killed):
			before++
		default:
			after++
		}
	}
	if before == 0 || after == 0 || job.State.CreatedAt.After(killed) {
		return fmt.Errorf("the job from %v has %d successes before the kill at %v, and %d after it", job.State.CreatedAt, before, killed, after)
	}
	return nil
}

// checkLocalTime checks that a stored schedule is due at 02:15 in Berlin, in winter and in summer.
func checkLocalTime(ctx context.Context, s *chronos.Scheduler) error {
	zone, err := chronos.LocalZone()
	if err != nil {
		return err
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "nightly", Handler: "greet", Schedule: chronos.Cron("15 2 * * *").In(zone)}); err != nil {
		return err
	}
	job, err := s.Get(ctx, "nightly")
	if err != nil {
		return err
	}
	fmt.Println("stored:", job.Schedule)
	for month, want := range map[time.Month]string{time.January: "01:15", time.July: "00:15"} {
		next, _ := job.Schedule.Next(time.Date(2027, month, 1, 0, 0, 0, 0, time.UTC))
		if next.UTC().Format("15:04") != want {
			return fmt.Errorf("%v is due at %v, want %s UTC", job.Schedule, next, want)
		}
	}
	return nil
}
