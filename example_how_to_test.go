package chronos_test

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// Letter is the payload of the jobs that send mail.
type Letter struct{ To string }

func reportAndMail(
	ctx context.Context, s *chronos.Scheduler, sendReport func(context.Context) error,
	sendMail func(context.Context, Letter) error, m Letter,
) error {
	s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI"), sendReport) // without a zone: UTC

	mail := chronos.Queue(s, "mail", sendMail) // func(context.Context, Letter) error
	err := mail.Enqueue(ctx, m)
	return err
}

func queueWithOptions(s *chronos.Scheduler, sendMail func(context.Context, Letter) error) *chronos.TypedJob[Letter] {
	job := chronos.Job{ID: "mail", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}, Timeout: 30 * time.Minute}
	mail := chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, m Letter) error { return sendMail(ctx, m) })
	return mail
}

func skipHolidays() chronos.Schedule {
	workdays := chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; except=01-01,12-25,2027-03-26")
	return workdays
}

func remindThreeTimes(
	ctx context.Context, s *chronos.Scheduler, sendReminder func(context.Context, chronos.Execution, string) error,
	id string, first time.Time,
) error {
	job := chronos.Job{ID: "remind", MaxRuns: 3, Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}}
	remind := chronos.Define(s, job, sendReminder)
	_, err := remind.Schedule(ctx, "invoice/"+id, chronos.Every(7*24*time.Hour).StartingAt(first), id)
	return err
}

func sendTomorrow(ctx context.Context, mail *chronos.TypedJob[Letter], m Letter, id string) (chronos.Execution, error) {
	x, err := mail.Trigger(ctx, m, chronos.TriggerRequest{At: time.Now().Add(24 * time.Hour), Group: "customer/" + id})
	return x, err
}

func defineDaytimeMail(s *chronos.Scheduler, zone *time.Location, sendMail func(context.Context, Letter) error) func(context.Context, Letter) error {
	daytime := func() time.Time { // now, or the next 08:00
		now := time.Now().In(zone)
		if now.Hour() >= 8 && now.Hour() < 22 {
			return now
		}
		year, month, day := now.Add(4 * time.Hour).Date() // from 22:00 on, that is tomorrow
		return time.Date(year, month, day, 8, 0, 0, 0, zone)
	}
	mail := chronos.Queue(s, "mail", func(ctx context.Context, m Letter) error {
		if wait := time.Until(daytime()); wait > 0 { // a retry or a backlog has reached the night
			return chronos.RetryAfter(wait, nil)
		}
		return sendMail(ctx, m)
	})
	return func(ctx context.Context, m Letter) error {
		_, err := mail.Trigger(ctx, m, chronos.TriggerRequest{At: daytime()})
		return err
	}
}

func respectRateLimit(
	s *chronos.Scheduler, job chronos.Job, callProvider func(context.Context, Letter) (time.Duration, error),
) *chronos.TypedJob[Letter] {
	job.Concurrency = chronos.Concurrency{Key: "provider", Rate: 100, Per: time.Minute}
	mail := chronos.Define(s, job, func(ctx context.Context, _ chronos.Execution, m Letter) error {
		wait, err := callProvider(ctx, m) // wait is the Retry-After of a 429
		if wait > 0 {
			return chronos.RetryAfter(wait, nil) // only this item waits, and uses up no attempt
		}
		return err
	})
	return mail
}

func urgentFirst() (chronos.Job, chronos.Job) {
	retry := chronos.Retry{MaxAttempts: 20}
	shared := chronos.Concurrency{Key: "provider", Rate: 100, Limit: 4}
	login := chronos.Job{ID: "login", Priority: 100, Parallel: 10, Concurrency: shared, Retry: retry}
	news := chronos.Job{ID: "news", Parallel: 10, Concurrency: shared, Retry: retry}
	return login, news
}

func shareWorkers() (chronos.Job, chronos.Job) {
	retry := chronos.Retry{MaxAttempts: 20}
	pool := chronos.Concurrency{Key: "workers", Limit: 8, PerGroup: 8}
	resize := chronos.Job{ID: "resize", Parallel: 100, Concurrency: pool, Retry: retry}
	export := chronos.Job{ID: "export", Parallel: 100, Concurrency: pool, Retry: retry}
	return resize, export
}

func setParallel(ctx context.Context, s *chronos.Scheduler) error {
	job, err := s.Get(ctx, "mail")
	if err != nil {
		return err
	}
	job.Parallel = 50
	_, err = s.Put(ctx, job)
	return err
}

func endCustomer(ctx context.Context, s *chronos.Scheduler, id string) error {
	for _, job := range []string{"mail", "digest"} {
		if err := s.EndGroup(ctx, job, "customer/"+id); err != nil {
			return err // safe to repeat
		}
	}
	return nil
}

func runUntilEmpty(ctx context.Context, s *chronos.Scheduler) error {
	unfinished := chronos.Query{Job: "mail", Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}}
	busy := func() bool {
		for x, err := range s.Executions(ctx, unfinished) {
			if err != nil || !x.At.After(time.Now()) { // items for later stay on disk
				return true
			}
		}
		return false
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for running.Err() == nil && busy() {
			time.Sleep(time.Second)
		}
		stop()
	}()
	return s.Run(running)
}

// The functions of this example are the answers of the manual's page "How do I…?", which explains them:
// https://github.com/chronos-go/chronos/blob/main/docs/how-to.md
//
// Here a command sends the mail that is due, leaves the one for tomorrow, and exits.
func Example_howTo() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	mail := queueWithOptions(s, func(_ context.Context, m Letter) error {
		fmt.Println("sent to", m.To)
		return nil
	})
	if err := mail.Enqueue(ctx, Letter{To: "ada"}); err != nil {
		panic(err)
	}
	if _, err := sendTomorrow(ctx, mail, Letter{To: "bob"}, "4711"); err != nil {
		panic(err)
	}
	fmt.Println(runUntilEmpty(ctx, s))
	// Output:
	// sent to ada
	// <nil>
}
