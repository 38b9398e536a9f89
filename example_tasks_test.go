package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// Most programs need a cron job, a queue, or both.
func Example_cronJobAndQueue() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	sent := make(chan string, 1)
	sendReport := func(context.Context) error { return nil }
	sendMail := func(_ context.Context, m Mail) error {
		sent <- m.Text
		return nil
	}
	m := Mail{Text: "Welcome"}

	s.Func("report", chronos.Cron("0 9 * * MON-FRI"), sendReport) // func(context.Context) error; at 09:00 UTC

	mail := chronos.Queue(s, "mail", sendMail) // func(context.Context, Mail) error
	err = mail.Enqueue(ctx, m)
	if err != nil {
		panic(err)
	}
	go s.Run(ctx)
	fmt.Println(<-sent)
	// Output: Welcome
}

func defineCleanUp(s *chronos.Scheduler, deleteExpired func(context.Context) error) *chronos.TypedJob[struct{}] {
	return chronos.Define(s, chronos.Job{
		ID: "clean-up", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 3 * * *"),
		Expires: time.Hour, Timeout: time.Hour, Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Minute},
	}, func(ctx context.Context, _ chronos.Execution, _ struct{}) error { return deleteExpired(ctx) })
}

// A clean-up is work in which each run makes up for all earlier ones.
// For what a failure, a crash, an outage and a pause do to it, see
// https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-clean-up.
func Example_cleanUp() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	cleanUp := defineCleanUp(s, func(context.Context) error {
		fmt.Println("deleting expired sessions")
		return nil
	})
	go s.Run(ctx)

	x, err := cleanUp.Trigger(ctx, struct{}{}, chronos.TriggerRequest{}) // so that the example need not wait for the night
	if err != nil {
		panic(err)
	}
	x, err = s.Wait(ctx, x.ID)
	fmt.Println(x.Status, err)
	// Output:
	// deleting expired sessions
	// succeeded <nil>
}

// Mail is a payload. Its ID comes from your data, as "receipt/17" does from order 17.
type Mail struct{ ID, Customer, Text string }

func defineMail(s *chronos.Scheduler, sendMail func(context.Context, Mail) error, markUndelivered func(context.Context, chronos.Execution, Mail) error) *chronos.TypedJob[Mail] {
	mail := chronos.Queue(s, "mail", sendMail) // func(context.Context, Mail) error
	mail.AfterFailure(markUndelivered)         // func(context.Context, chronos.Execution, Mail) error
	return mail
}

func enqueueMail(ctx context.Context, mail *chronos.TypedJob[Mail], m Mail) (chronos.Execution, error) {
	x, err := mail.Trigger(ctx, m, chronos.TriggerRequest{Group: "customer/" + m.Customer, Key: m.ID})
	return x, err
}

// In a queue of mails, each item is its own work. Give your provider the mail's ID as an idempotency key.
// For what a failure, a crash, an outage and a pause do to it, see
// https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-queue-of-mails.
func Example_mailQueue() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	mail := defineMail(s, func(_ context.Context, m Mail) error {
		fmt.Println("sending", m.ID)
		return nil
	}, func(_ context.Context, x chronos.Execution, m Mail) error {
		fmt.Println(m.ID, "is undelivered:", x.Error)
		return nil
	})
	go s.Run(ctx)

	for range 2 { // the customer clicks twice
		x, err := enqueueMail(ctx, mail, Mail{ID: "receipt/17", Customer: "4711", Text: "Thank you"})
		if err != nil {
			panic(err)
		}
		if _, err := s.Wait(ctx, x.ID); err != nil {
			panic(err)
		}
	}
	// Output: sending receipt/17
}

func defineBill(s *chronos.Scheduler, chargeOnce func(ctx context.Context, customer, month string) error) *chronos.TypedJob[string] {
	bill := chronos.Define(s, chronos.Job{
		ID: "bill", Parallel: 20, Timeout: 5 * time.Minute, Retry: chronos.Retry{MaxAttempts: 50},
		Misfire: chronos.MisfireAll, Overlap: chronos.OverlapQueue,
		Retention: chronos.Retention{Age: 365 * 24 * time.Hour},
	}, func(ctx context.Context, x chronos.Execution, customer string) error {
		return chargeOnce(ctx, customer, x.Due.Format("2006-01")) // not time.Now, because a bill can be late
	})
	return bill
}

func subscribe(ctx context.Context, bill *chronos.TypedJob[string], customer string, day int) (time.Time, error) {
	monthly := chronos.Cron(fmt.Sprintf("0 12 %d * *", day)).OrLastDay() // five months have no 31st
	next, err := bill.Schedule(ctx, "customer/"+customer, monthly, customer)
	return next, err
}

// unsubscribe is safe to repeat, so call it again after an error or a crash.
func unsubscribe(ctx context.Context, bill *chronos.TypedJob[string], customer string) error {
	return bill.EndGroup(ctx, "customer/"+customer)
}

// With a monthly bill, each due time of each customer is its own work. chargeOnce must recognize a month that the
// customer has paid. For what a failure, a crash, an outage and a pause do to it, see
// https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-monthly-bill.
func Example_monthlyBill() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir, and calls Run
	if err != nil {
		panic(err)
	}
	defer s.Close()
	bill := defineBill(s, func(_ context.Context, customer, month string) error {
		fmt.Println("charging", customer, "for", month)
		return nil
	})

	next, err := subscribe(ctx, bill, "4711", 15)
	if err != nil {
		panic(err)
	}
	fmt.Println("the first bill is due on day", next.Format("2 at 15:04 MST"))
	if err := unsubscribe(ctx, bill, "4711"); err != nil {
		panic(err)
	}
	// Output: the first bill is due on day 15 at 12:00 UTC
}

func defineMonitor(s *chronos.Scheduler, probe func(context.Context, string) error, record func(context.Context, string, error) error) *chronos.TypedJob[string] {
	monitor := chronos.Define(s, chronos.Job{ID: "monitor", Parallel: 100, Timeout: 30 * time.Second},
		func(ctx context.Context, _ chronos.Execution, url string) error {
			patience, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			result := probe(patience, url)
			if ctx.Err() != nil {
				return ctx.Err() // a shutdown says nothing about the site
			}
			return record(ctx, url, result) // a site that is down is a result, and no failure
		})
	return monitor
}

func watchSite(ctx context.Context, monitor *chronos.TypedJob[string], id, url string) error {
	_, err := monitor.Schedule(ctx, "site/"+id, chronos.Cron("H * * * * *"), url) // each minute; H spreads the seconds
	return err
}

// For a monitor, only the present counts.
// For what a failure, a crash, an outage and a pause do to it, see
// https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-monitor.
func Example_monitor() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	results := make(chan string, 2)
	probe := func(context.Context, string) error { return errors.New("connection refused") }
	monitor := defineMonitor(s, probe, func(_ context.Context, url string, result error) error {
		results <- fmt.Sprint(url, ": ", result)
		return nil
	})
	go s.Run(ctx)

	if err := watchSite(ctx, monitor, "7", "https://example.com"); err != nil {
		panic(err)
	}
	if _, err := s.Trigger(ctx, "monitor", chronos.TriggerRequest{Group: "site/7"}); err != nil { // a first check at once
		panic(err)
	}
	fmt.Println(<-results)
	// Output: https://example.com: connection refused
}
