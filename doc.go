// Package chronos runs scheduled and background jobs inside a Go program. It keeps jobs, retries and history in a
// directory, without a database, broker or daemon, and loses none of them when the program is killed.
//
// # The calls that most programs need
//
//	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
//	s, err := chronos.New(chronos.Options{Dir: "data/chronos"})
//	s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 0 9 * * MON-FRI"), sendReport)
//	mail := chronos.Queue(s, "mail", sendMail) // func(context.Context, Mail) error
//	err = mail.Enqueue(ctx, m)                 // from anywhere in your program
//	err = s.Run(ctx)                           // until ctx ends
//	err = s.Close()
//
// These and a few more serve most programs:
//
//   - [New] opens the directory, which belongs to one process. It holds payloads unencrypted, so add it to .gitignore.
//   - [Scheduler.Func] runs a function on a schedule. A failure is not retried.
//   - [Cron] and [Every] make schedules. The default time zone is UTC.
//   - [Queue] runs a function for each item that you enqueue, ten at a time, and retries failures.
//   - [BatchQueue] runs a function for many items at once.
//   - [TypedJob.Enqueue] adds an item, which is on disk when the call returns.
//   - [TypedJob.Trigger] adds an item with options: a later time, a key against duplicates, or a group whose items run in order.
//   - [Define] is Func and Queue with all options of a [Job], such as retries, a timeout and rate limits.
//   - [TypedJob.Schedule] gives one customer a schedule.
//   - [Step] and [Sleep] make a workflow of your function. [Await] waits for a signal, and [TypedJob.AwaitAll] for other items.
//   - [Permanent] marks an error that shall not be retried.
//   - [Scheduler.Executions] lists the history.
//   - [Scheduler.Run] reports mistakes in the jobs, and runs them. [Scheduler.Close] ends all.
//
// An [Execution] is one run of a job, and an item is an execution that your program has enqueued. An attempt is one call of your
// function, the handler. A retry or a crash repeats that call, so [make effects safe to repeat].
//
// [Scheduler] lists all other methods by task. The [manual] has a [tutorial], the [guarantees], and short answers to [How do I…?]
//
// # Jobs to copy
//
// Each link has the code, and says what a failure, a crash, an outage and a pause do to the job. The jobs are also among the
// examples of this package.
//
//   - [A clean-up] (CleanUp): each run makes up for all earlier ones.
//   - [A queue of mails] (MailQueue): your program has work for now or later.
//   - [A monthly bill] (MonthlyBill): each customer has a schedule, and no period may be left out.
//   - [A monitor] (Monitor): many things are checked often, and only the present counts.
//
// # Delay and cancel
//
// A [TriggerRequest] can name a time and a group. With Replace, a second call for the group replaces the waiting item.
// [TypedJob.Cancel] cancels the items of a group, and [Scheduler.Wait] returns the result of one.
//
//	x, err := mail.Trigger(ctx, reminder, chronos.TriggerRequest{Group: "user/" + user, At: tomorrow, Replace: true})
//	n, err := mail.Cancel(ctx, "user/"+user)
//
// # Missed and overlapping runs
//
// A time at which a schedule wants a run is a due time. By default, a due time is skipped while the job still runs ([Overlap]),
// and the last one that was missed in an outage runs late ([Misfire]).
//
// # Run and stop
//
// Stop your http.Server before [Scheduler.Close], so that requests in flight can still enqueue:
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
//   - [Define] is for jobs in your code, and Func and Queue are its short forms. For jobs that are data,
//     [Scheduler.Handle] names a function. [Scheduler.Put] then stores one job, and [Scheduler.Declare] a complete list.
//   - [TypedJob.Enqueue] and [TypedJob.Trigger] take a value. [Scheduler.Trigger] takes any job's ID, and bytes.
//   - Job.Parallel limits one job on each node, Job.Concurrency all jobs with a key in the cluster, and
//     Options.Concurrency all work on a node.
//   - Job.Overlap is for due times, and Job.TriggerOverlap for items, which by default wait for their turn.
//     Items without a group ignore both if the job has Parallel.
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
//   - [Await] waits for a signal, and [TypedJob.AwaitAll] for children, both without a goroutine. [Scheduler.Wait] blocks
//     until an execution has ended.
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
// [How do I…?]: https://github.com/chronos-go/chronos/blob/main/docs/how-to.md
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
