package executions

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

var retryEachMinute = chronos.Retry{MaxAttempts: 99, Initial: time.Minute, Multiplier: 1, NoJitter: true}

func wantEnd(t *testing.T, x chronos.Execution, want string) {
	t.Helper()
	if got := fmt.Sprintf("%s(%s) after %d", x.Status, x.Reason, x.Attempt); got != want {
		t.Errorf("%s is %s, want %s; its error is %q", x.ID, got, want, x.Error)
	}
}

func countFindings(t *testing.T, s *chronos.Scheduler) int {
	t.Helper()
	findings, err := s.Findings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("findings: %+v", findings)
	return len(findings)
}

func sleepFor(d time.Duration) chronos.Handler {
	return func(ctx context.Context, _ chronos.Execution) error { return chronos.Sleep(ctx, "nap", d) }
}

func TestNothingStartsAfterAnOutageBeyondExpires(t *testing.T) {
	t.Parallel()
	halfDone := func(ctx context.Context, x chronos.Execution) error {
		if err := chronos.Checkpoint(ctx, []byte("half")); err != nil {
			return err
		}
		return rig.Busy(time.Hour)(ctx, x)
	}
	const noAttempt = "Job.Expires allows no further attempt"
	for name, c := range map[string]struct {
		first   chronos.Handler
		at      time.Time
		stops   bool
		want    string
		failure []string
	}{
		"a first attempt": {first: rig.Succeed, at: rig.At("00:10:00"), want: "missed(expired) after 0"},
		"a crash":         {first: rig.Busy(time.Hour), want: "canceled(expired) after 1"},
		"a stop":          {first: rig.Busy(time.Hour), stops: true, want: "canceled(expired) after 1"},
		"a retry":         {first: rig.Fail, want: "failed(expired) after 1", failure: []string{"login failed(expired): boom"}},
		"a sleep":         {first: sleepFor(time.Minute), want: "failed(expired) after 1", failure: []string{"login failed(expired): " + noAttempt}},
		"half of the work": {first: halfDone, want: "lost(expired) after 1",
			failure: []string{"login lost(expired): the node stopped or was restarted before it could report"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var reports sentry
				k := chronostest.New(t, chronostest.Options{OnDisk: true, Adjust: reports.listen, Define: func(s *chronos.Scheduler) {
					job := chronos.Job{ID: "code", Expires: 5 * time.Minute, Retry: retryEachMinute}
					chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
						if x.Attempt > 1 {
							return nil
						}
						return c.first(ctx, x)
					})
				}})
				x, err := k.Scheduler().Trigger(t.Context(), "code", chronos.TriggerRequest{Note: "login", At: c.at})
				if err != nil {
					t.Fatal(err)
				}
				k.Advance(time.Second)
				if c.stops {
					k.Stop("node-1")
				} else {
					k.Kill("node-1")
				}
				k.Advance(3 * time.Hour)
				k.Restart("node-1")
				k.Advance(10 * time.Minute)
				wantEnd(t, k.Executions("code")[0], c.want)
				reports.want(t, c.failure...)
				if n := countFindings(t, k.Scheduler()); n != len(c.failure) {
					t.Errorf("there are %d findings, want %d", n, len(c.failure))
				}
				if _, err := k.Scheduler().Redrive(t.Context(), x.ID); err != nil {
					t.Fatal(err)
				}
				k.Advance(time.Second)
				if x := k.Executions("code")[0]; x.Status != chronos.StatusSucceeded {
					t.Errorf("after a redrive, it is %s(%s)", x.Status, x.Reason)
				}
			})
		})
	}
}

func TestAttemptThatLeavesNoTimeIsFinal(t *testing.T) {
	t.Parallel()
	const tooLate = "chronos: Job.Expires allows no further attempt: the handler asked to run again after "
	for name, c := range map[string]struct {
		handler  chronos.Handler
		attempts int
		failure  string
	}{
		"a retry": {rig.Fail, 3, "boom"},
		"a poll":  {func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Minute, nil) }, 3, tooLate + "1m0s"},
		"a sleep": {sleepFor(time.Hour), 1, tooLate + "1h0m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			var reports sentry
			rig.InMemoryWith(t, chronos.Options{}, func(o *chronos.Options) { reports.listen("", o) }, func(r *rig.Node) {
				r.MustHandle(c.handler)
				r.MustPut(chronos.Job{Expires: 2 * time.Minute, Retry: retryEachMinute})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{Note: "login"})
				r.AdvanceTo("00:02:00")
				wantEnd(r.T, r.MustExecution(x.ID), fmt.Sprint("failed(expired) after ", c.attempts))
				reports.want(r.T, "login failed(expired): "+c.failure)
				for _, call := range r.Calls() {
					if call.LastAttempt != (call.Attempt == 3) {
						r.T.Errorf("attempt %d has LastAttempt %v", call.Attempt, call.LastAttempt)
					}
				}
			})
		})
	}
}

func TestItemsExpireWhereverTheyWait(t *testing.T) {
	t.Parallel()
	busy := func(r *rig.Node) { r.MustTrigger("job", chronos.TriggerRequest{Group: "busy"}) }
	pause := func(r *rig.Node) { r.Must(r.Pause(r.Ctx, "job", "")) }
	for name, c := range map[string]struct {
		job  chronos.Job
		req  chronos.TriggerRequest
		hold func(*rig.Node)
	}{
		"Parallel":           {job: chronos.Job{Parallel: 1}, hold: busy},
		"a slot":             {job: chronos.Job{Concurrency: chronos.Concurrency{Key: "k"}}, hold: busy},
		"a rate":             {job: chronos.Job{Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: time.Hour}}, hold: busy},
		"its group":          {req: chronos.TriggerRequest{Group: "busy"}, hold: busy},
		"a handler":          {job: chronos.Job{Handler: "absent"}, hold: busy},
		"a pause":            {job: chronos.Job{Parallel: 1}, hold: pause},
		"a pause, after At":  {req: chronos.TriggerRequest{At: rig.Epoch}, hold: pause},
		"a pause of a group": {req: chronos.TriggerRequest{Group: "g"}, hold: func(r *rig.Node) { r.Must(r.PauseGroup(r.Ctx, "job", "g", "")) }},
	} {
		t.Run(name, func(t *testing.T) {
			var log rig.SafeBuffer
			rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(2 * time.Minute))
				c.job.Expires = time.Minute
				r.MustPut(c.job)
				r.Start()
				c.hold(r)
				x := r.MustTrigger("job", c.req)
				r.AdvanceTo("00:01:00")
				wantEnd(r.T, r.MustExecution(x.ID), "pending() after 0")
				r.AdvanceTo("00:01:01")
				wantEnd(r.T, r.MustExecution(x.ID), "missed(expired) after 0")
				if !strings.Contains(log.String(), `has expired" job=job execution=`+x.ID) {
					r.T.Errorf("the log does not name it:\n%s", &log)
				}
			})
		})
	}
}

func TestExpiryCountsFromTheNewestRequest(t *testing.T) {
	t.Parallel()
	replace := func(req chronos.TriggerRequest) func(*rig.Node, string) {
		req.Group, req.Replace = "g", true
		return func(r *rig.Node, _ string) { r.MustTrigger("job", req) }
	}
	for name, c := range map[string]struct {
		change func(r *rig.Node, id string)
		want   string
	}{
		"Replace":     {replace(chronos.TriggerRequest{}), "00:01:50"},
		"Replace, At": {replace(chronos.TriggerRequest{At: rig.At("00:03:00")}), "00:04:00"},
		"MaxDelay":    {replace(chronos.TriggerRequest{At: rig.At("00:03:00"), MaxDelay: time.Second}), "00:01:50"},
		"MoveTrigger": {func(r *rig.Node, id string) { r.Must(errOf(r.MoveTrigger(r.Ctx, id, rig.At("00:02:00")))) }, "00:03:00"},
		"the year 2261": {func(r *rig.Node, id string) {
			r.MustPut(chronos.Job{Expires: 50 * 365 * 24 * time.Hour})
			r.Must(errOf(r.MoveTrigger(r.Ctx, id, rig.Epoch.AddDate(261, 0, 0))))
		}, "never"},
		"Redrive": {func(r *rig.Node, id string) {
			r.Must(r.Cancel(r.Ctx, id))
			r.Must(errOf(r.Redrive(r.Ctx, id)))
		}, "never"},
		"Redrive, Replace": {func(r *rig.Node, id string) {
			r.Must(r.Cancel(r.Ctx, id))
			r.Must(errOf(r.Redrive(r.Ctx, id)))
			replace(chronos.TriggerRequest{})(r, id)
		}, "00:01:50"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{Expires: time.Minute}) // no node has its handler
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{Group: "g"})
				r.AdvanceTo("00:00:50")
				c.change(r, x.ID)
				r.AdvanceTo("00:05:00")
				got := "never"
				if x = r.MustExecution(x.ID); x.Final() {
					got = x.EndedAt.Format(time.TimeOnly)
				}
				if got != c.want {
					r.T.Errorf("it expires %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestExpiredDueTimesLeaveTheCatchUpToFreshOnes(t *testing.T) {
	t.Parallel()
	for misfire, c := range map[chronos.Misfire]struct {
		due      string
		findings int
	}{
		chronos.MisfireAll:      {"09:00:00 10:00:00", 1},
		chronos.MisfireEarliest: {"09:00:00", 0},
		chronos.MisfireLatest:   {"10:00:00", 0},
	} {
		for _, group := range []string{"", "ada"} {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				job := chronos.Job{Misfire: misfire, CatchUpMax: 2, Expires: 2 * time.Hour}
				if group == "" {
					job.Schedule = chronos.Every(time.Hour)
				}
				r.MustPut(job)
				if group != "" {
					r.Must(errOf(r.Schedule(r.Ctx, "job", group, chronos.Every(time.Hour), nil)))
				}
				r.StopFor(10*time.Hour + time.Minute)
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("10:10:00")
				var due []string
				for _, x := range r.Calls() {
					due = append(due, rig.ClockText(x.Due))
				}
				rig.WantSame(r.T, string(misfire), due, strings.Fields(c.due))
				wantEnd(r.T, r.Ledger("job")[0], "missed(expired) after 0")
				if n := countFindings(r.T, r.Scheduler); n != c.findings {
					r.T.Errorf("%s: there are %d findings, want %d", misfire, n, c.findings)
				}
			})
		}
	}
}

func TestInterruptedRunExpiresAndGivesWay(t *testing.T) {
	t.Parallel()
	for misfire, want := range map[chronos.Misfire]string{chronos.MisfireLatest: "canceled", chronos.MisfireAll: "lost"} {
		synctest.Test(t, func(t *testing.T) {
			k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
				job := chronos.Job{ID: "backup", Schedule: chronos.Cron("0 1 * * *"), Misfire: misfire, Expires: time.Hour}
				chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error { return rig.Busy(time.Second)(ctx, x) })
			}})
			k.AdvanceToDue("backup")
			k.Kill("node-1")
			k.Advance(24*time.Hour + 10*time.Minute)
			k.Restart("node-1")
			k.Advance(time.Minute)
			k.AssertLedger("backup", "2000-01-01T01:00:00Z "+want+"(expired)", "2000-01-02T01:00:00Z succeeded")
		})
	}
}

func TestJitterLetsNoRunExpire(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		const jobs = 20
		for i := range jobs {
			r.MustPut(chronos.Job{ID: fmt.Sprint("j", i), Schedule: chronos.Every(time.Hour).Jitter(50 * time.Minute), Expires: 10 * time.Minute})
		}
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("01:05:00")
		if times := r.CallTimes(); len(times) != jobs || times[0].Equal(times[jobs-1]) {
			r.T.Errorf("the runs start at %s", r.StartText())
		}
	})
}

func TestBackfillIgnoresExpires(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), Expires: time.Minute})
		r.Start()
		r.Must(errOf(r.Backfill(r.Ctx, "job", chronos.BackfillRequest{From: rig.Epoch.Add(-90 * time.Minute), To: rig.Epoch.Add(-30 * time.Minute)})))
		r.AdvanceTo("00:00:01")
		r.WantStarts("00:00:00")
	})
}

// Customers are due in the same order each time, so the last ones would always expire.
func TestCustomersTakeTurnsUnderExpires(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(20 * time.Second))
		r.MustPut(chronos.Job{Parallel: 1, Expires: 30 * time.Second})
		for i := range 6 {
			r.Must(errOf(r.Schedule(r.Ctx, "job", fmt.Sprint("c", i), chronos.Every(time.Minute), nil)))
		}
		r.Start()
		r.AdvanceTo("00:06:00")
		served := map[string]bool{}
		for _, x := range r.Calls() {
			served[x.Group] = true
		}
		if len(served) != 6 {
			r.T.Errorf("only these have run: %v", served)
		}
	})
}

func TestExpiredBacklogHoldsUpNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		req    chronos.TriggerRequest
		before time.Duration
	}{
		"due":        {before: time.Minute},
		"one group":  {chronos.TriggerRequest{Group: "g"}, time.Minute},
		"delayed":    {chronos.TriggerRequest{At: rig.At("00:10:00")}, time.Minute},
		"by an edit": {},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				job := chronos.Job{Parallel: 2, Expires: c.before, Concurrency: chronos.Concurrency{Key: "sms", Rate: 1, Per: time.Hour}}
				r.MustPut(job)
				r.Must(errOf(r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{c.req}, testlong.Size(1_200, 100_000)))))
				r.StopFor(time.Hour)
				job.Expires = time.Minute
				r.MustPut(job)
				fresh := r.MustTrigger("job", chronos.TriggerRequest{Group: c.req.Group})
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("01:00:05")
				wantEnd(r.T, r.MustExecution(fresh.ID), "succeeded() after 1")
				if st := r.MustGet("job").State; len(r.Calls()) != 1 || st.Unfinished+st.Buffered+st.Triggers != 0 {
					r.T.Errorf("after %d calls, the job is %+v", len(r.Calls()), st)
				}
			})
		})
	}
}

// A node gets a run shortly before its due time. Then the machine is suspended.
func TestNodeStartsNoAttemptThatHasExpiredThere(t *testing.T) {
	t.Parallel()
	clock := new(testhook.Clock)
	rig.InMemoryWith(t, chronos.Options{}, func(o *chronos.Options) { testhook.Of(o).Clock = clock }, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), Expires: time.Minute})
		r.Start()
		time.Sleep(time.Hour - time.Millisecond)
		if x := r.Ledger("job")[0]; x.Node == "" {
			r.T.Fatal("no node has the run yet")
		}
		clock.Set(10 * time.Minute)
		time.Sleep(time.Second)
		wantEnd(r.T, r.Ledger("job")[0], "missed(expired) after 0")
	})
}

func errOf[T any](_ T, err error) error { return err }

func TestExpiryOutlastsARestore(t *testing.T) {
	t.Parallel()
	for _, carriesOn := range []bool{false, true} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{Expires: time.Minute, Parallel: 1})
			r.MustTrigger("job", chronos.TriggerRequest{})
			later := r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:20:00")})
			var backup bytes.Buffer
			r.Must(r.Backup(r.Ctx, &backup))
			r.StopFor(10 * time.Minute)
			r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: carriesOn}))
			r.MustHandle(rig.Succeed)
			r.Start()
			r.Must(r.Pause(r.Ctx, "job", ""))
			r.AdvanceTo("00:21:01")
			r.WantStarts("")
			wantEnd(r.T, r.MustExecution(later.ID), "missed(expired) after 0")
		})
	}
}
