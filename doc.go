// Package chronos runs scheduled and background jobs inside a Go program. It keeps jobs, retries and history in a
// directory, without a database, broker or daemon, and loses none of them when the program is killed.
//
// # Start from your task
//
// Copy the job that is most like yours. Each link has the code, and says what a failure, a crash, an outage and a pause
// do to it. The jobs are also among the examples of this package.
//
//   - [A clean-up] (CleanUp): each run makes up for all earlier ones.
//   - [A queue of mails] (MailQueue): your program has work for now or later.
//   - [A monthly bill] (MonthlyBill): each customer has a schedule, and no period may be left out.
//   - [A monitor] (Monitor): many things are checked often, and only the present counts.
//
// The next five sections are the short form of the [tutorial]. The [manual] has the rest, such as how to
// [stop a customer] or to [avoid duplicates], and the [guarantees].
//
// # Open
//
// [New] opens the directory, which belongs to one process. It holds payloads unencrypted, so add it to .gitignore.
//
//	s, err := chronos.New(chronos.Options{Dir: "data/chronos"})
//
// # Enqueue and retry
//
// [Define] gives a [Job] a function with a typed payload. Call it at every start. [TypedJob.Trigger] stores an item,
// which is on disk when the call returns. By default, items without a group run one by one, and nothing is retried:
//
//	job := chronos.Job{ID: "mail", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}}
//	mail := chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, m Mail) error {
//		return send(ctx, m)
//	})
//	x, err := mail.Trigger(ctx, Mail{To: user}, chronos.TriggerRequest{})
//
// An error causes a retry, unless it is [Permanent]. A crash can repeat an attempt, too, so
// [make effects safe to repeat]. [Scheduler.Wait] returns the result, as an [Execution].
//
// # Delay and cancel
//
// A [TriggerRequest] can name a time, and a group, whose items run in order. [TypedJob.Cancel] cancels them:
//
//	x, err = mail.Trigger(ctx, reminder, chronos.TriggerRequest{Group: "user/" + user, At: tomorrow, Replace: true})
//	n, err := mail.Cancel(ctx, "user/"+user)
//
// # Schedule
//
// [Scheduler.Func] runs a function on a [Schedule], such as [Cron] or [Every]. The default zone is UTC.
//
//	s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI"), sendReport)
//
// By default, a due time is skipped while the job still runs ([Overlap]), and the last one that was missed in an
// outage runs late ([Misfire]).
//
// # Run and stop
//
// [Scheduler.Run] stores the jobs, reports mistakes in them, and runs them. Stop your http.Server before
// [Scheduler.Close], so that requests in flight can still enqueue:
//
//	jobs, stopJobs := context.WithCancel(context.Background()) // not ctx, because the jobs stop last
//	ran, served := make(chan error, 1), make(chan error, 1)
//	go func() { ran <- s.Run(jobs); close(ran) }()
//	go func() { served <- server.ListenAndServe() }()
//	select {
//	case <-ctx.Done(): // of signal.NotifyContext: Chronos handles no signals
//	case err = <-ran:
//	case err = <-served:
//	}
//	patience, cancel := context.WithTimeout(context.Background(), 10*time.Second)
//	defer cancel()
//	err = errors.Join(err, server.Shutdown(patience))
//	stopJobs()
//	return errors.Join(err, <-ran, s.Close())
//
// Running handlers then have 7 s to finish (Options.DrainTimeout). The next start repeats those that need longer.
//
// # Look, test and grow
//
//   - [Scheduler.Findings] returns the problems that need a person. Chronos also logs them.
//   - [chronoshttp] is a dashboard and an HTTP API. [prometheus] and [otel] report metrics and traces.
//   - [chronostest] runs your jobs in virtual time.
//   - With a [Cluster], three replicas share the jobs, and survive the loss of one. A web tier enqueues with
//     [chronosclient]. [Backups] survive the loss of all.
//   - [jobfile] reads jobs from JSON, YAML and crontabs. [dispatch] verifies the requests of a [Webhook].
//
// # Similar names
//
// PauseWith, DeleteWith and the like take options. PutAll, CancelAll and the like work on many jobs or executions.
//
// Jobs:
//
//   - [Define] is for jobs in your code, and [Scheduler.Func] is its short form. For jobs that are data,
//     [Scheduler.Handle] names a function. [Scheduler.Put] then stores one job, and [Scheduler.Declare] a complete list.
//   - [TypedJob.Trigger] takes a value. [Scheduler.Trigger] takes any job's ID, and bytes.
//   - Job.Parallel limits one job on each node, Job.Concurrency all jobs with a key in the cluster, and
//     Options.Concurrency all work on a node.
//   - Job.Overlap is for due times, and Job.TriggerOverlap for items. The second follows the first by default, but
//     Define queues items if you set neither. Items without a group ignore both if the job has Parallel.
//   - Job.StartDeadline limits the wait for the first attempt, Job.Timeout each attempt, and Retry.MaxElapsed all
//     retries. Job.Expires is the last time for any attempt. Job.SucceedWithin only raises an alarm.
//   - [Scheduler.Jobs] and, for paging, [Scheduler.JobsAfter] select by a map of labels. [Scheduler.JobsMatching]
//     selects by an expression, and [Scheduler.JobsWith] by a condition.
//
// Times:
//
//   - [Every] is due at a fixed interval. [After] counts from the end of the last execution.
//   - [At] is a schedule with one due time. TriggerRequest.At delays one item.
//   - [Schedule.In] overrides the zone in a text. [Schedule.DefaultZone] applies only if the text names no zone.
//
// Executions:
//
//   - [Scheduler.Cancel] asks one execution to end, and [Scheduler.Terminate] ends it without waiting for its handler.
//     [Scheduler.CancelTrigger] cancels an item only if it has not started. [TypedJob.Cancel] is
//     [Scheduler.CancelGroup].
//   - [Scheduler.RetryNow] ends the wait for a retry. [Scheduler.Redrive] gives an ended execution new attempts.
//     [Scheduler.Backfill] creates executions for past due times.
//   - [Scheduler.DismissAll] notes that failures need no repair.
//   - [RetryAfter] asks for another attempt. [Sleep] is a wait that happens once, between steps.
//   - [Step] saves a result by name. [Checkpoint] saves one position in a long loop. [Progress] saves nothing to
//     continue from.
//   - [Status] is the state of an execution. [Stage] is a category for searches, such as retrying or failed.
//
// The past:
//
//   - [Scheduler.Logs] has attempts that have reported their end, and [Scheduler.InterimLogs] the others.
//   - [Scheduler.Events] begins now. [Scheduler.EventsAfter] continues from a cursor.
//   - [Scheduler.Versions] lists a job's definitions, [Scheduler.Changes] who changed jobs, and
//     [Scheduler.NotableChanges] only what may explain an incident.
//   - [Scheduler.Delete] removes a job, and keeps its history. [Scheduler.Erase] removes all data of a group.
//   - [Scheduler.Rollback] brings back a job's version, [Scheduler.Restore] a backup, and [Scheduler.Recover] a
//     cluster that has lost its majority.
//
// [A clean-up]: https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-clean-up
// [A queue of mails]: https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-queue-of-mails
// [A monthly bill]: https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-monthly-bill
// [A monitor]: https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#a-monitor
// [stop a customer]: https://github.com/chronos-go/chronos/blob/main/docs/customers.md#stop-a-customer
// [avoid duplicates]: https://github.com/chronos-go/chronos/blob/main/docs/queue.md#avoid-duplicates
// [tutorial]: https://github.com/chronos-go/chronos/blob/main/docs/tutorial.md
// [manual]: https://github.com/chronos-go/chronos/blob/main/README.md#pages
// [guarantees]: https://github.com/chronos-go/chronos/blob/main/docs/concepts.md#guarantees
// [make effects safe to repeat]: https://github.com/chronos-go/chronos/blob/main/docs/handlers.md#make-effects-safe-to-repeat
// [chronoshttp]: https://pkg.go.dev/github.com/chronos-go/chronos/chronoshttp
// [prometheus]: https://pkg.go.dev/github.com/chronos-go/chronos/prometheus
// [otel]: https://pkg.go.dev/github.com/chronos-go/chronos/otel
// [chronostest]: https://pkg.go.dev/github.com/chronos-go/chronos/chronostest
// [chronosclient]: https://pkg.go.dev/github.com/chronos-go/chronos/chronosclient
// [jobfile]: https://pkg.go.dev/github.com/chronos-go/chronos/jobfile
// [dispatch]: https://pkg.go.dev/github.com/chronos-go/chronos/dispatch
package chronos
