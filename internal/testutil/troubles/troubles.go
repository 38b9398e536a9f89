package troubles

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var (
	everyFiveMinutes = chronos.Cron("*/5 * * * *")
	hourly           = chronos.Cron("0 * * * *")
	nightly          = chronos.Cron("0 2 * * *")
	weekly           = chronos.Cron("0 1 * * SAT") // an hour after rig.Epoch

	patient = chronos.Retry{MaxAttempts: 25, Initial: 30 * time.Second, NoJitter: true}
	plain   = chronos.TriggerRequest{}
	ofAcme  = chronos.TriggerRequest{Group: "acme"}
)

// All has the troubles.
var All = []Trouble{
	{
		Name: "a frequent job hangs",
		Code: "hung", Urgency: Red, Job: "sync",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: everyFiveMinutes}, s.whileBroken(hang))
			s.Pass(29 * time.Minute)
			s.breakDown()
			s.Pass(141 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "a nightly job hangs",
		Code: "hung", Urgency: OnList, Job: "backup",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "backup", Schedule: nightly}, s.whileBroken(hang))
			s.Pass(2 * day)
			s.breakDown()
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "the first run ever hangs",
		Code: "hung", Urgency: OnList, Job: "backup",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "backup", Schedule: nightly}, s.whileBroken(hang))
			s.breakDown()
			s.Pass(140 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "a job with a fixed delay hangs",
		Code: "hung", Urgency: Red, Job: "poll",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "poll", Schedule: chronos.After(time.Minute)}, s.whileBroken(hang))
			s.breakDown()
			s.Pass(140 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "one item of a queue hangs",
		Code: "hung", Urgency: OnList, Job: "mail",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4}, s.whileBroken(hang))
			s.breakDown()
			s.enqueue("mail", 1, plain)
			s.Pass(time.Second)
			s.Fix()
			s.enqueue("mail", 20, plain)
			s.Pass(25 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "an item hangs ahead of its group",
		Code: "hung", Urgency: Red, Job: "orders", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders"}, s.whileBroken(hang))
			s.enqueue("orders", 2, ofAcme)
			s.Pass(time.Minute)
			s.breakDown()
			s.enqueue("orders", 3, ofAcme)
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "a customer's schedule hangs",
		Code: "hung", Urgency: Red, Job: "digest", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "digest"}, s.whileBroken(hang))
			s.must(s.Schedule(s.Ctx, "digest", "acme", everyFiveMinutes, []byte(Payload)))
			s.breakDown()
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "a sleep keeps a schedule from running",
		Code: "schedule-blocked", Urgency: Red, Job: "sync",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: everyFiveMinutes}, s.whileBroken(sleepForDays))
			s.breakDown()
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "a sleep keeps a customer's schedule from running",
		Code: "schedule-blocked", Urgency: Red, Job: "digest", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "digest"}, s.whileBroken(sleepForDays))
			s.must(s.Schedule(s.Ctx, "digest", "acme", everyFiveMinutes, []byte(Payload)))
			s.breakDown()
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndCancel,
	},
	{
		Name: "parents fill Parallel and wait for their children",
		Code: "parallel-full", Urgency: Red, Job: "crawl",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "crawl", Parallel: 2}, s.awaitChild)
			s.enqueue("crawl", 2, plain)
			s.Pass(140 * time.Minute)
		},
		Repair: func(s *Service) {
			s.edit("crawl", func(j *chronos.Job) { j.Parallel = 4 })
		},
	},
	{
		Name: "all mails are refused while retries remain",
		Code: "attempts-failing", Urgency: Red, Job: "mail", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4, Retry: patient}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("mail", 30, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: (*Service).fixAndRetry,
	},
	{
		Name: "one item keeps failing",
		Code: "attempts-failing", Urgency: OnList, Job: "mail", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4, Retry: patient}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("mail", 1, plain)
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).fixAndRetry,
	},
	{
		Name: "retries keep a schedule from running",
		Code: "attempts-failing", Urgency: Red, Job: "sync", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: everyFiveMinutes, Retry: patient}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(145 * time.Minute)
		},
		Repair: (*Service).fixAndRetry,
	},
	{
		Name: "an item that fails blocks its group",
		Code: "blocked", Urgency: Red, Job: "orders", Group: "acme", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders", Retry: patient}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("orders", 4, ofAcme)
			s.Pass(140 * time.Minute)
		},
		Repair: (*Service).fixAndRetry,
	},
	{
		Name: "a failure has paused a group",
		Code: "blocked", Urgency: Red, Job: "orders", Group: "acme", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders", PauseGroupOnFailure: true}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("orders", 4, ofAcme)
			s.Pass(140 * time.Minute)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "a failure has paused a group with nothing behind it",
		Code: "blocked", Urgency: Yellow, Job: "orders", Group: "acme", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders", PauseGroupOnFailure: true}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("orders", 1, ofAcme)
			s.Pass(30 * time.Hour)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "a failure has paused a job",
		Code: "paused-by-failure", Urgency: Red, Job: "sync", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: chronos.Every(time.Minute), PauseOnFailure: true}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(20 * time.Minute)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.resume()
		},
	},
	{
		Name: "the weekly payout failed 41 hours ago",
		Code: "failing", Urgency: Red, Job: "payout", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "payout", Schedule: weekly}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(42 * time.Hour)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "retention has removed the failed last run",
		Code: "failing", Urgency: Red, Job: "payout",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "payout", Schedule: weekly, Retention: chronos.Retention{Age: time.Hour}}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(42 * time.Hour)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.MustTrigger("payout", plain)
		},
	},
	{
		Name: "a customer's last run failed two days ago",
		Code: "failing", Urgency: OnList, Job: "digest", Group: "acme", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "digest"}, s.whileBroken(refuse))
			s.must(s.Schedule(s.Ctx, "digest", "acme", weekly, []byte(Payload)))
			s.breakDown()
			s.Pass(2 * time.Hour)
			s.Fix()
			s.enqueue("digest", 1, plain)
			s.Pass(2 * day)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "items have failed",
		Code: "failing", Urgency: OnList, Job: "mail", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("mail", 5, plain)
			s.Pass(time.Minute)
			s.Fix()
			s.enqueue("mail", 5, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "mail", Stage: chronos.StageFailed}))
		},
	},
	{
		Name: "a mail has bounced, and is dismissed",
		Code: "failing", Urgency: OnList, Job: "mail", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("mail", 1, plain)
			s.Pass(2 * time.Hour)
		},
		Repair: (*Service).dismiss,
	},
	{
		Name: "a failed last run is dismissed",
		Code: "failing", Urgency: Red, Job: "payout", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "payout", Schedule: weekly}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(4 * time.Hour)
		},
		Repair: (*Service).dismiss,
	},
	{
		Name: "late items are dismissed",
		Code: "dropped", Urgency: Yellow, Job: "mail",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", StartDeadline: 1500 * time.Millisecond}, rig.Busy(2*time.Second))
			s.enqueue("mail", 5, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: (*Service).dismiss,
	},
	{
		Name: "a job has been paused for two days",
		Code: "paused", Urgency: Yellow, Job: "backup",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "backup", Schedule: nightly}, rig.Succeed)
			s.Must(s.Pause(s.Ctx, "backup", ""))
			s.Pass(2 * day)
		},
		Repair: (*Service).resume,
	},
	{
		Name: "a pause holds items",
		Code: "paused", Urgency: OnList, Job: "mail",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4}, rig.Succeed)
			s.Must(s.Pause(s.Ctx, "mail", ""))
			s.enqueue("mail", 5, plain)
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).resume,
	},
	{
		Name: "a group has been paused for two days",
		Code: "groups-paused", Urgency: Yellow, Job: "orders", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders"}, rig.Succeed)
			s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "orders", "acme", ""))
			s.Pass(2 * day)
		},
		Repair: (*Service).resume,
	},
	{
		Name: "the pause of a group holds an item",
		Code: "groups-paused", Urgency: OnList, Job: "orders", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders"}, rig.Succeed)
			s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "orders", "acme", ""))
			s.enqueue("orders", 1, ofAcme)
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).resume,
	},
	{
		Name: "many items have missed their deadline",
		Code: "dropped", Urgency: Red, Job: "mail",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", StartDeadline: 1500 * time.Millisecond}, rig.Busy(2*time.Second))
			s.enqueue("mail", 11, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "mail", Status: []chronos.Status{chronos.StatusMissed}}))
		},
	},
	{
		Name: "due times are beyond the catch-up",
		Code: "dropped", Urgency: Yellow, Job: "invoice",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "invoice", Schedule: hourly, Misfire: chronos.MisfireAll, CatchUpMax: 2}, rig.Succeed)
			s.StopRun()
			s.Pass(330 * time.Minute)
			s.Start()
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.must(s.Backfill(s.Ctx, "invoice", chronos.BackfillRequest{From: rig.Epoch, To: time.Now(), Overlap: chronos.OverlapQueue}))
		},
	},
	{
		Name: "Run has returned while work is due",
		Code: "not-running", Urgency: Red,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: everyFiveMinutes}, rig.Succeed)
			s.Pass(6 * time.Minute)
			s.StopRun()
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).Start,
	},
	{
		Name: "no node has the handler",
		Code: "nobody", Urgency: Red, Job: "mail",
		Cause: func(s *Service) {
			s.MustPut(chronos.Job{ID: "mail", Handler: "mail", Parallel: 4})
			s.enqueue("mail", 5, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.Must(s.Handle("mail", rig.Succeed))
		},
	},
	{
		Name: "a job is overdue",
		Code: "overdue", Urgency: Red, Job: "import",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "import", SucceedWithin: time.Hour}, rig.Succeed)
			s.Pass(75 * time.Minute)
		},
		Repair: func(s *Service) {
			s.MustTrigger("import", plain)
		},
	},
	{
		Name: "a queue is behind",
		Code: "capacity", Urgency: OnList, Job: "resize",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "resize", Parallel: 2}, rig.Busy(time.Minute))
			s.enqueue("resize", 100, plain)
			s.Pass(20 * time.Minute)
		},
		Repair: func(s *Service) {
			s.edit("resize", func(j *chronos.Job) { j.Parallel = 100 })
		},
	},
	{
		Name: "a concurrency key is too narrow",
		Code: "concurrency-key", Urgency: OnList, Job: "resize",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "resize", Parallel: 100, Concurrency: chronos.Concurrency{Key: "gpu"}}, rig.Busy(time.Minute))
			s.enqueue("resize", 50, plain)
			s.Pass(20 * time.Minute)
		},
		Repair: func(s *Service) {
			s.edit("resize", func(j *chronos.Job) { j.Concurrency.Limit = 100 })
		},
	},
	{
		Name: "one group is behind",
		Code: "group-behind", Urgency: OnList, Job: "orders", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders"}, s.whileBroken(rig.Busy(time.Minute)))
			s.breakDown()
			s.enqueue("orders", 50, ofAcme)
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).Fix,
	},
	{
		Name: "the bills of customers have missed their deadline in a pause",
		Code: "dropped", Urgency: Yellow, Job: "bill",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "bill", Misfire: chronos.MisfireAll, StartDeadline: time.Minute}, rig.Succeed)
			s.subscribe("bill", 3, weekly)
			s.Must(s.PauseWith(s.Ctx, "bill", chronos.PauseOptions{Until: rig.At("01:15:00")}))
			s.Pass(30 * time.Hour)
		},
		Repair: func(s *Service) { s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "bill", NeverRan: true})) },
	},
	{
		Name: "Until has ended a run between two steps",
		Code: "dropped", Urgency: Yellow, Job: "box", Group: "acme",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "box"}, chargeAndPack)
			s.must(s.Schedule(s.Ctx, "box", "acme", weekly, []byte(Payload)))
			s.Pass(61 * time.Minute)
			s.must(s.Schedule(s.Ctx, "box", "acme", weekly.Until(rig.At("00:59:59")), []byte(Payload)))
			s.Pass(30 * time.Minute)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "invoices failed before the weekend",
		Code: "failing", Urgency: Red, Job: "invoice", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "invoice", Parallel: 4}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("invoice", 30, plain)
			s.Pass(60 * time.Hour)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "invoice"}))
		},
	},
	{
		Name: "every second run fails",
		Code: "failing", Urgency: Red, Job: "sync", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: chronos.Every(15 * time.Second)}, func(_ context.Context, x chronos.Execution) error {
				if s.isBroken.Load() && x.Due.Second()%2 == 1 {
					return ErrRefused
				}
				return nil
			})
			s.breakDown()
			s.Pass(15*time.Minute + time.Second)
		},
		Repair: (*Service).fixAndRedrive,
	},
	{
		Name: "every second run of all customers fails",
		Code: "failing", Urgency: Red, Job: "digest", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "digest"}, func(_ context.Context, x chronos.Execution) error {
				if x.Due.Second()%2 == 1 && s.isBroken.Load() {
					return ErrRefused
				}
				return nil
			})
			s.breakDown()
			s.subscribe("digest", 3, chronos.Every(15*time.Second))
			s.Pass(15*time.Minute + time.Second)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.dismiss()
		},
	},
	{
		Name: "support has forgotten the pauses of several groups",
		Code: "groups-paused", Urgency: Yellow, Job: "orders",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "orders"}, rig.Succeed)
			for _, group := range []string{"a", "b", "c"} {
				s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "orders", group, ""))
			}
			s.Pass(2 * day)
		},
		Repair: func(s *Service) {
			for paused, err := range s.PausedGroups(s.Ctx, "orders") {
				s.Must(err)
				s.Must(s.ResumeGroup(s.Ctx, "orders", paused.Group))
			}
		},
	},
	{
		Name: "items are postponed without end",
		Code: "stalled", Urgency: Red, Job: "export",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "export", Parallel: 4}, s.whileBroken(func(context.Context, chronos.Execution) error {
				time.Sleep(time.Second)
				return chronos.RetryAfter(2*time.Hour, nil)
			}))
			s.breakDown()
			s.enqueue("export", 5, plain)
			s.Pass(25 * time.Hour)
		},
		Repair: (*Service).fixAndRetry,
	},
	{
		Name: "an overloaded job skips checks",
		Code: "overloaded", Urgency: Red, Job: "check",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "check", Parallel: 1}, rig.Busy(20*time.Second))
			s.subscribe("check", 5, chronos.Every(time.Minute))
			s.Pass(25 * time.Minute)
		},
		Repair: func(s *Service) { s.edit("check", func(j *chronos.Job) { j.Parallel = 5 }) },
	},
	{
		Name: "a young service got ten times slower",
		Code: "slower", Urgency: OnList, Job: "sync",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: chronos.Every(20 * time.Second)}, s.whileBroken(rig.Busy(10*time.Second)))
			s.Pass(40 * time.Minute)
			s.breakDown()
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).Fix,
	},
	{
		Name: "most codes expire before their turn",
		Code: "dropped", Urgency: Red, Job: "code",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "code", Parallel: 1, Expires: 5 * time.Minute}, rig.Busy(2*time.Minute))
			s.enqueue("code", 20, plain)
			s.Pass(20 * time.Minute)
		},
		Repair: (*Service).dismiss,
	},
	{
		Name: "codes failed in an outage, and have expired since",
		Code: "failing", Urgency: Red, Job: "code", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "code", Parallel: 4, Expires: 5 * time.Minute}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("code", 27, plain)
			s.Pass(10 * time.Hour)
		},
		Repair: (*Service).dismiss,
	},
	{
		Name: "items have failed, and expire next week",
		Code: "failing", Urgency: OnList, Job: "mail", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4, Expires: 7 * day}, s.whileBroken(refuse))
			s.breakDown()
			s.enqueue("mail", 5, plain)
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "mail", Stage: chronos.StageFailed}))
		},
	},
	{
		Name: "a redrive has kept the errors of failed steps",
		Code: "failing", Urgency: OnList, Job: "order",
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "order", Parallel: 4}, s.reserveOrApologize)
			s.breakDown()
			s.enqueue("order", 3, plain)
			s.Pass(time.Minute)
			s.must(s.RedriveAll(s.Ctx, chronos.Query{Job: "order", Stage: chronos.StageFailed}))
			s.Pass(15 * time.Minute)
		},
		Repair: func(s *Service) {
			s.Fix()
			s.must(bridge.CallsOf(s.Scheduler).RedriveAll(s.Ctx, chronos.Query{Job: "order", Stage: chronos.StageFailed}, true))
		},
	},
	{
		Name: "a job that does not page has failed for two days",
		Code: "failing", Urgency: OnList, Job: "sync", HasError: true,
		Cause: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: weekly, Labels: map[string]string{chronos.AlarmLabel: "off"}}, s.whileBroken(refuse))
			s.breakDown()
			s.Pass(2 * day)
		},
		Repair: (*Service).fixAndRedrive,
	},
}

// BillsAndBounces gives a service fifty bills that never ran, and four bounced mails among 200.
func BillsAndBounces(s *Service) {
	s.define(chronos.Job{ID: "bill", Misfire: chronos.MisfireAll, StartDeadline: time.Minute}, rig.Succeed)
	s.subscribe("bill", 50, weekly)
	s.Must(s.PauseWith(s.Ctx, "bill", chronos.PauseOptions{Until: rig.At("01:15:00")}))
	s.define(chronos.Job{ID: "mail", Parallel: 4}, s.whileBroken(refuse))
	for range 4 {
		s.breakDown()
		s.enqueue("mail", 1, plain)
		s.Pass(time.Minute)
		s.Fix()
		s.enqueue("mail", 49, plain)
		s.Pass(20 * time.Minute)
	}
}

// awaitChild is a handler that lets an item with a payload trigger a child in its own job, and wait for it.
func (s *Service) awaitChild(ctx context.Context, x chronos.Execution) error {
	if len(x.Payload) == 0 {
		return nil
	}
	child, err := s.Trigger(ctx, x.Job, plain)
	if err == nil {
		_, err = s.Wait(ctx, child.ID)
	}
	return err
}
