package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// An unchanged job gets no new version. With Version set, Put is a compare and swap.
func ExampleScheduler_Put() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	job := chronos.Job{
		ID:       "billing/close-month",
		Schedule: chronos.Cron("0 6 1 * *"),
		Handler:  "close-month",
		Overlap:  chronos.OverlapBufferOne,
		Retry:    chronos.Retry{MaxAttempts: 5},
		Labels:   map[string]string{"team": "billing"},
	}
	for range 2 {
		stored, err := s.Put(ctx, job)
		if err != nil {
			panic(err)
		}
		fmt.Println("version", stored.Version)
	}

	job.Timeout = time.Hour
	job.Version = 1 // the version that we have seen
	stored, err := s.Put(ctx, job)
	if err != nil {
		panic(err)
	}
	fmt.Println("version", stored.Version)

	_, err = s.Put(ctx, job) // still says 1
	fmt.Println(errors.Is(err, chronos.ErrConflict), err)

	job.Version, job.Schedule = 0, chronos.Cron("0 6 31 2 *")
	_, err = s.Put(ctx, job)
	var field *chronos.FieldError
	fmt.Println(errors.As(err, &field), field.Field)
	// Output:
	// version 1
	// version 1
	// version 2
	// true chronos: conflict: job "billing/close-month" is at version 2, not 1
	// true Job.Schedule
}

func ExampleScheduler_Jobs() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	changed, err := s.PutAll(ctx, []chronos.Job{
		{ID: "close-month", Handler: "h", Labels: map[string]string{"team": "billing"}},
		{ID: "dunning", Handler: "h", Labels: map[string]string{"team": "billing"}},
		{ID: "vacuum", Handler: "h", Labels: map[string]string{"team": "data"}},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(changed, "put")
	for job, err := range s.Jobs(ctx, chronos.Selector{"team": "billing"}) {
		if err != nil {
			panic(err)
		}
		fmt.Println(job.ID)
	}
	// Output:
	// 3 put
	// close-month
	// dunning
}

// A paused job is not due, and its items wait.
func ExampleScheduler_Pause() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := chronos.WithActor(context.Background(), "alice")
	if _, err := s.Put(ctx, chronos.Job{ID: "sync", Schedule: chronos.Every(time.Hour), Handler: "sync"}); err != nil {
		panic(err)
	}

	if err := s.Pause(ctx, "sync", "the other side is down"); err != nil {
		panic(err)
	}
	job, err := s.Get(ctx, "sync")
	if err != nil {
		panic(err)
	}
	fmt.Printf("paused by %s: %s; due: %t\n", job.State.PausedBy, job.State.PauseNote, !job.State.NextDue.IsZero())

	if err := s.Resume(ctx, "sync"); err != nil {
		panic(err)
	}
	job, err = s.Get(ctx, "sync")
	if err != nil {
		panic(err)
	}
	fmt.Printf("paused: %t; due: %t\n", job.State.Paused, !job.State.NextDue.IsZero())
	// Output:
	// paused by alice: the other side is down; due: false
	// paused: false; due: true
}

// Chronos keeps all versions of a job, with the actor and the note of each.
func ExampleScheduler_Rollback() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := chronos.WithActor(context.Background(), "alice")

	job := chronos.Job{ID: "sync", Schedule: chronos.Every(time.Hour), Handler: "sync"}
	if _, err := s.Put(ctx, job); err != nil {
		panic(err)
	}
	job.Schedule, job.Note = chronos.Every(time.Minute), "customers wait"
	if _, err := s.Put(ctx, job); err != nil {
		panic(err)
	}
	now, err := s.Rollback(chronos.WithActor(ctx, "bob"), "sync", 1)
	if err != nil {
		panic(err)
	}
	fmt.Println("now", now.Schedule)

	for v, err := range s.Versions(ctx, "sync") {
		if err != nil {
			panic(err)
		}
		fmt.Printf("%d %s %s rolled back to %d %q\n", v.Number, v.Actor, v.Job.Schedule, v.RolledBackTo, v.Note)
	}
	// Output:
	// now @every 1h0m0s
	// 1 alice @every 1h0m0s rolled back to 0 ""
	// 2 alice @every 1m0s rolled back to 0 "customers wait"
	// 3 bob @every 1h0m0s rolled back to 1 ""
}

// Here, a program adapts a job every minute. Chronos keeps its newest 20 versions, and those of the last
// hour.
func ExampleRetention() {
	s, err := chronos.New(chronos.Options{
		InMemory:  true,
		Retention: chronos.Retention{Age: 7 * 24 * time.Hour}, // of all jobs
	})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	job, err := s.Put(context.Background(), chronos.Job{
		ID: "price", Schedule: chronos.Every(time.Second), Handler: "price",
		Retention: chronos.Retention{Count: 100, Versions: 20},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(job.Retention.Count, "executions,", job.Retention.Versions, "versions")
	// Output: 100 executions, 20 versions
}

// Jobs with the same key share its slots in the whole cluster. Here, at most two reports run at once.
func ExampleConcurrency() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	for _, id := range []string{"daily", "weekly", "monthly"} {
		job := chronos.Job{ID: id, Concurrency: chronos.Concurrency{Key: "reports", Limit: 2}}
		report := chronos.Define(s, job, func(context.Context, chronos.Execution, struct{}) error { return nil })
		x, err := report.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
		if err != nil {
			panic(err)
		}
		fmt.Println(x.Job, x.Status, x.Waiting) // the first two have a slot, and wait only for Run
	}
	// Output:
	// daily pending room
	// weekly pending room
	// monthly pending key
}

// A job runs only on nodes with its labels.
func ExamplePlacement() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true, Labels: map[string]string{"zone": "eu-1"}})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	sweepIn := func(zone string) *chronos.TypedJob[struct{}] {
		job := chronos.Job{ID: "sweep-" + zone, Placement: chronos.Placement{Labels: map[string]string{"zone": zone}}}
		return chronos.Define(s, job, func(context.Context, chronos.Execution, struct{}) error { return nil })
	}
	here, there := sweepIn("eu-1"), sweepIn("us-2")
	go s.Run(ctx)

	x, err := here.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	if err == nil {
		x, err = s.Wait(ctx, x.ID)
	}
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Job, x.Status, "on", x.Node)
	x, err = there.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	fmt.Println(x.Job, x.Status, x.Waiting, err)
	// Output:
	// sweep-eu-1 succeeded on local
	// sweep-us-2 pending room <nil>
}

// Diff shows what an edit changes. Secrets stay hidden.
func ExampleJob_Diff() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()

	before, err := s.Put(ctx, chronos.Job{ID: "report", Webhook: &chronos.Webhook{URL: "https://example.com"}})
	if err != nil {
		panic(err)
	}
	edit := before
	edit.Timeout, edit.Labels = time.Minute, map[string]string{"team": "sales"}
	edit.Webhook = &chronos.Webhook{URL: "https://example.com", Bearer: "hunter2"}
	after, _, err := s.Check(ctx, edit)
	if err != nil {
		panic(err)
	}
	for _, change := range before.Diff(after) {
		fmt.Println(change)
	}
	for _, change := range before.Diff(edit) { // also if it was not read
		if change.Field == "webhook.bearer" {
			fmt.Println(change.After)
		}
	}
	// Output:
	// labels[team]: not set -> sales
	// timeout: not set -> 1m0s
	// webhook.bearer: not set -> [secret]
	// [secret]
}

// A job that pauses itself after three failures in a row, is paused during a maintenance, and
// skips its next run.
func ExampleScheduler_SkipRun() {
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
	if err := s.PauseWith(ctx, "report", chronos.PauseOptions{Until: time.Now().Add(2 * time.Hour), Note: "database maintenance"}); err != nil {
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

// Selectors of Kubernetes pick jobs, and the executions of jobs.
func ExampleParseLabels() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	for id, env := range map[string]string{"invoices": "prod", "invoices-test": "test"} {
		job := chronos.Job{ID: id, Handler: "send", Labels: map[string]string{"env": env, "team": "billing"}}
		if _, err := s.Put(ctx, job); err != nil {
			panic(err)
		}
	}

	q, err := chronos.ParseLabels("env!=prod, team in (billing, sales)")
	if err != nil {
		panic(err)
	}
	for job, err := range s.JobsMatching(ctx, q, "") {
		if err != nil {
			panic(err)
		}
		fmt.Println(job.ID)
	}
	for x, err := range s.Executions(ctx, chronos.Query{Labels: q, Status: []chronos.Status{chronos.StatusFailed}}) {
		fmt.Println(x.ID, x.Error, err)
	}
	// Output: invoices-test
}

// A report runs each time that an import has succeeded, and reads what it has imported.
func ExampleFollow() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	importOrders := func(ctx context.Context) error {
		chronos.SetOutput(ctx, []byte("412 orders"))
		return nil
	}
	reported := make(chan bool)
	report := func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
		for p, err := range chronos.Parents(ctx) { // several, if the report was busy meanwhile
			if err != nil {
				return err
			}
			fmt.Printf("%s %s: %s\n", p.Job, p.Status, p.Output)
		}
		close(reported)
		return nil
	}
	s.Func("import", chronos.At(time.Now()), importOrders)
	chronos.Define(s, chronos.Job{ID: "report", Follow: chronos.Follow{Job: "import"}}, report)
	go s.Run(ctx)
	<-reported
	// Output: import succeeded: 412 orders
}

// A report that must exist for each day, also after an outage. For each policy, see
// https://github.com/chronos-go/chronos/blob/main/docs/policies.md.
func ExampleJob() {
	report := chronos.Job{
		ID:            "report/daily",
		Schedule:      chronos.Cron("CRON_TZ=Europe/Berlin 0 6 * * *"),
		Overlap:       chronos.OverlapBufferAll, // a slow report delays the next one
		Misfire:       chronos.MisfireAll,       // after an outage, each day gets its report
		CatchUpMax:    14,
		CatchUpWindow: 14 * 24 * time.Hour,
		Retry:         chronos.Retry{MaxAttempts: 5, Initial: time.Minute},
		Timeout:       time.Hour,
		SucceedWithin: 26 * time.Hour, // report a day without a success
	}
	from := time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC)
	sim, err := chronos.Simulate([]chronos.Job{report}, from, from.AddDate(0, 0, 3))
	if err != nil {
		panic(err)
	}
	for _, f := range sim.Fires {
		fmt.Println(f.Due)
	}
	// Output:
	// 2026-03-28 05:00:00 +0000 UTC
	// 2026-03-29 04:00:00 +0000 UTC
	// 2026-03-30 04:00:00 +0000 UTC
}

// Two jobs share an API that accepts one call a minute, so the second job has to wait.
func ExampleConcurrency_rate() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	api := chronos.Concurrency{Key: "billing-api", Rate: 1} // Per is a minute
	call := func(context.Context, chronos.Execution, struct{}) error { return nil }
	customers := chronos.Define(s, chronos.Job{ID: "customers", Concurrency: api}, call)
	invoices := chronos.Define(s, chronos.Job{ID: "invoices", Concurrency: api}, call)
	go s.Run(ctx)

	first, err := customers.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	if err == nil {
		first, err = s.Wait(ctx, first.ID)
	}
	if err != nil {
		panic(err)
	}
	fmt.Println(first.Status)
	second, err := invoices.Trigger(ctx, struct{}{}, chronos.TriggerRequest{})
	fmt.Println(second.Status, "for", second.Waiting, err)
	// Output:
	// succeeded
	// pending for key <nil>
}

func ExampleScheduler_PauseWith() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.Put(ctx, chronos.Job{ID: "charge", Handler: "charge"}); err != nil {
		panic(err)
	}

	err = s.PauseWith(ctx, "charge", chronos.PauseOptions{HoldAll: true, Note: "it charges twice"})
	if err != nil {
		panic(err)
	}
	x, err := s.Trigger(ctx, "charge", chronos.TriggerRequest{}) // with HoldAll, even a run by hand waits for Resume
	if err != nil {
		panic(err)
	}
	fmt.Println(x.Status, x.Waiting)
	// Output: pending paused
}

func ExampleScheduler_PauseAllWith() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	if _, err := s.PutAll(ctx, []chronos.Job{{ID: "charge", Handler: "charge"}, {ID: "refund", Handler: "refund"}}); err != nil {
		panic(err)
	}

	maintenance := chronos.PauseOptions{HoldAll: true, Until: time.Now().Add(time.Hour), Note: "the database moves"}
	n, err := s.PauseAllWith(ctx, chronos.Selector{}, maintenance)
	if err != nil {
		panic(err)
	}
	fmt.Println(n, "jobs start nothing for an hour")
	// Output: 2 jobs start nothing for an hour
}

// jobsWithPolicies returns a job for each of the common policies.
func jobsWithPolicies() []chronos.Job {
	backup := chronos.Job{ID: "backup", Schedule: chronos.Every(time.Hour), Overlap: chronos.OverlapBufferOne}
	report := chronos.Job{
		ID: "report", Schedule: chronos.Cron("0 6 * * *"),
		Misfire: chronos.MisfireAll, // each day gets its report, however late
	}
	database := chronos.Concurrency{Key: "database", Limit: 4} // four at once, of both jobs together
	exports := chronos.Job{ID: "export", Parallel: 4, Concurrency: database}
	imports := chronos.Job{ID: "import", Parallel: 4, Concurrency: database}

	provider := chronos.Concurrency{Key: "mail", Limit: 4, Rate: 100} // Limit must not exceed the Parallel of "login"
	login := chronos.Job{ID: "login", Parallel: 10, Concurrency: provider, Priority: 100}
	newsletter := chronos.Job{ID: "newsletter", Parallel: 10, Concurrency: provider}

	code := chronos.Job{
		ID: "login-code", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20},
		Expires: 10 * time.Minute, Timeout: time.Minute,
	}
	return []chronos.Job{backup, report, exports, imports, login, newsletter, code}
}

// Policies are fields of Job. For each of them, see https://github.com/chronos-go/chronos/blob/main/docs/policies.md.
func ExampleJob_policies() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	syncContacts := func(context.Context, chronos.Execution, struct{}) error { return nil }

	chronos.Define(s, chronos.Job{
		ID: "sync", Schedule: chronos.Cron("0 * * * *"),
		Overlap:     chronos.OverlapBufferOne,                             // wait for a slow run; by default, skip
		Misfire:     chronos.MisfireSkip,                                  // no late run after an outage; by default, one
		Concurrency: chronos.Concurrency{Key: "crm", Limit: 5, Rate: 100}, // all jobs with this key: 5 at once, 100 a minute
	}, syncContacts) // func(context.Context, chronos.Execution, struct{}) error

	for _, job := range jobsWithPolicies() {
		defined := chronos.Define(s, job, func(context.Context, chronos.Execution, struct{}) error { return nil })
		if err := defined.Enqueue(ctx, struct{}{}); err != nil { // before Run, this stores the jobs
			panic(err)
		}
	}

	err = s.Pause(ctx, "sync", "the CRM is down") // until s.Resume(ctx, "sync")
	fmt.Println(err)
	// Output: <nil>
}

var errTooManyRequests = errors.New("429 Too Many Requests")

func defineUpload(s *chronos.Scheduler, send func(ctx context.Context, contact string) error) *chronos.TypedJob[string] {
	upload := chronos.Define(s, chronos.Job{
		ID: "upload", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20},
		Concurrency: chronos.Concurrency{Key: "crm", Rate: 100, Per: time.Minute},
	}, func(ctx context.Context, _ chronos.Execution, contact string) error {
		err := send(ctx, contact)
		if errors.Is(err, errTooManyRequests) { // your client's error for HTTP 429
			return chronos.RetryAfter(time.Minute, nil) // or as long as the header Retry-After says
		}
		return err
	})
	return upload
}

// A job keeps to a provider's rate limit. If the provider still answers 429, the item waits, and has not failed.
func ExampleRetryAfter_tooManyRequests() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()
	sent := make(chan string, 1)
	upload := defineUpload(s, func(_ context.Context, contact string) error {
		if contact == "ada" {
			return errTooManyRequests
		}
		sent <- contact
		return nil
	})
	go s.Run(ctx)
	if err := errors.Join(upload.Enqueue(ctx, "ada"), upload.Enqueue(ctx, "bob")); err != nil {
		panic(err)
	}
	fmt.Println(<-sent, "does not wait for ada")
	// Output: bob does not wait for ada
}
