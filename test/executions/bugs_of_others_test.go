package executions

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// What happened to others, as far as one node can show it. Elsewhere:
// TestRegressionRiver1402BackoffCapped, TestRegressionObanPy32TwoOfOneName,
// TestRegressionDbScheduler233HandlerMissing, TestRegressionOban1156EditDoesNotFireAtOnce,
// TestRegressionDeleteAndPutWhileItRuns and TestMisfireManyInstants.

// Killed 100 ms before a due instant: once (dkron #1210).
func TestRegressionDkron1210KilledBeforeTheInstant(t *testing.T) {
	t.Parallel()
	for _, back := range []time.Duration{0, 50 * time.Millisecond, 5 * time.Second} {
		t.Run(back.String(), func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour)})
				r.Start()
				r.AdvanceTo("00:59:59")
				time.Sleep(900 * time.Millisecond)
				after := r.Crash()
				after.Stop()
				time.Sleep(back)
				after.Open()
				after.MustHandle(rig.Succeed)
				after.Start()
				time.Sleep(30 * time.Second)
				if n := len(after.Calls()); n != 1 {
					t.Errorf("ran %d times: %v", n, after.LedgerText("job"))
				}
				if rows := after.Ledger("job"); len(rows) != 1 || rows[0].Status != chronos.StatusSucceeded {
					t.Errorf("ledger %v", after.LedgerText("job"))
				}
				after.Stop()
			})
		})
	}
}

// Nobody there for ten minutes, with an hourly job due inside: by its policy.
func TestRegressionAwayWhileDue(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("@hourly")})
		r.AdvanceTo("00:55:00")
		r.StopFor(10 * time.Minute)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("01:30:00")
		r.WantLedger("01:00:00 succeeded")
		r.WantStarts("01:05:00")
	})
}

// A weekly job while the process restarts every day (river #791).
func TestRegressionRiver791WeeklyWithDailyRestarts(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var starts []string
		weekly := chronos.Job{Schedule: chronos.Cron("0 12 * * SUN")}
		for range 22 {
			r.MustHandle(rig.Succeed)
			r.MustPut(weekly) // every start declares it
			r.MustPut(chronos.Job{ID: "interval", Schedule: chronos.Every(7 * 24 * time.Hour).Anchor(rig.At("12:00:00"))})
			r.Start()
			time.Sleep(30 * time.Second)
			r.StopFor(24*time.Hour - 31*time.Second)
			time.Sleep(time.Second)
		}
		for _, x := range r.Ledger("job") {
			starts = append(starts, rig.RecordText(x))
		}
		rig.WantSame(t, "weekly", starts, []string{"2000-01-02 12:00:00 succeeded", "2000-01-09 12:00:00 succeeded", "2000-01-16 12:00:00 succeeded"})
		if n := r.CountRecords("interval"); n != 3 {
			t.Errorf("interval: %v", r.LedgerText("interval"))
		}
	})
}

// The first run ever comes due while nobody is there (Hangfire #546).
func TestRegressionHangfire546FirstRunWhileDown(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 3 * * *")})
		r.StopFor(5 * time.Hour)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.WantLedger("03:00:00 succeeded")
		r.WantStarts("05:00:00")
	})
}

// Killed in a Skip job: the next one runs, neither never (dkron #349) nor twice
// (nomad #14505).
func TestRegressionDkron349KilledInASkipJob(t *testing.T) {
	t.Parallel()
	for _, delivery := range []chronos.Delivery{chronos.AtLeastOnce, chronos.AtMostOnce} {
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(rig.Busy(30 * time.Second))
			r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Delivery: delivery})
			r.Start()
			r.AdvanceTo("00:01:10")
			after := r.Crash()
			after.MustHandle(rig.Busy(30 * time.Second))
			after.Start()
			after.AdvanceTo("00:03:50")
			first := "00:01:00 succeeded #2"
			if delivery == chronos.AtMostOnce {
				first = "00:01:00 lost"
			}
			after.WantLedger(first, "00:02:00 succeeded", "00:03:00 succeeded")
			after.Stop()
		})
	}
}

// Asleep for eight hours: one run under Latest.
func TestRegressionSuspendedForEightHours(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("*/15 * * * *")})
		r.Start()
		r.AdvanceTo("01:01:00")
		r.StopFor(8 * time.Hour)
		r.MustHandle(rig.Succeed)
		r.Start()
		synctest.Wait()
		if n := len(r.Calls()); n != 5 {
			t.Errorf("%d runs, want 4 before and 1 after", n)
		}
		rows := r.LedgerText("job")
		rig.WantSame(t, "after", rows[4:], []string{"01:15:00-08:45:00 x31 missed(catch_up)", "09:00:00 succeeded"})
	})
}

// Two thousand one-shots in one second (dkron #1322).
func TestRegressionDkron1322TwoThousandOneShots(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		var jobs []chronos.Job
		for i := range 2000 {
			jobs = append(jobs, chronos.Job{
				ID: fmt.Sprintf("job-%04d", i), Handler: "h", RemoveAfter: i%2 == 0,
				Schedule: chronos.At(rig.At("00:01:00").Add(time.Duration(i%1000) * time.Millisecond)),
			})
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Start()
		r.AdvanceTo("00:01:05")
		if n := len(r.Calls()); n != 2000 {
			t.Errorf("%d ran", n)
		}
		late := 0
		times := r.CallTimes()
		for i, x := range r.Calls() {
			if times[i].Before(x.Due) || times[i].Sub(x.Due) > time.Millisecond {
				late++
			}
		}
		if late > 0 {
			t.Errorf("%d not on time", late)
		}
		left := 0
		for range r.Jobs(r.Ctx, nil) {
			left++
		}
		if left != 1000 {
			t.Errorf("%d jobs are left", left)
		}
	})
}

// A completion that comes after the execution was ended (river #1302).
func TestRegressionRiver1302CompletionAfterTheEnd(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(time.Minute, nil))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.Must(r.Terminate(r.Ctx, x.ID))
		_, err := r.Redrive(r.Ctx, x.ID) // runs again under the same ID, with a new token
		r.Must(err)
		time.Sleep(59 * time.Second) // the first handler has returned, the second not
		if got := r.MustExecution(x.ID); got.Status != chronos.StatusRunning || got.Attempt != 2 {
			t.Errorf("the old completion was taken: %+v", got)
		}
		time.Sleep(2 * time.Second)
		if got := r.MustExecution(x.ID); got.Status != chronos.StatusSucceeded || got.Attempt != 2 {
			t.Errorf("row %+v", got)
		}
	})
}

// One job that is not valid any more, among others: they run, it is visible.
func TestRegressionOneInvalidJobAmongMany(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var jobs []chronos.Job
		for i := range 300 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("job-%03d", i), Handler: "h", Schedule: chronos.Every(time.Minute)})
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Stop()
		node, err := raftfsm.OpenNode(raftfsm.Config{ID: "local", Dir: r.Opts.Dir, Logger: rig.Quiet, NoCompaction: true})
		r.Must(err)
		put := &raftfsm.Put{Job: "aaa", NextDue: time.Now().Add(time.Minute).UnixNano(),
			Definition: &store.Definition{Schedule: "H H * * * from an old release", Handler: "h", Retry: &store.Retry{MaxAttempts: 1}}}
		_, err = node.Propose(r.Ctx, []*raftfsm.Command{{Now: time.Now().UnixNano(), Body: &raftfsm.Command_Put{Put: put}}})
		r.Must(err)
		r.Must(node.Close())
		r.Open()
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:05:30")
		if n := len(r.Calls()); n != 5*300 {
			t.Errorf("%d runs of the others", n)
		}
		why := r.Status().Trouble["aaa"]
		if !strings.Contains(why, "H H") {
			t.Errorf("trouble %v", r.Status().Trouble)
		}
		if _, err := r.Get(r.Ctx, "aaa"); err != nil {
			t.Error(err)
		}
		r.MustPut(chronos.Job{ID: "aaa", Schedule: chronos.Every(time.Minute)}) // mended
		r.AdvanceTo("00:06:30")
		if got := r.Status().Trouble; len(got) > 0 {
			t.Errorf("still in trouble: %v", got)
		}
		rows := r.LedgerText("aaa")
		if len(rows) == 0 || rows[len(rows)-1] != "00:06:00 succeeded" {
			t.Errorf("ledger %v", rows)
		}
	})
}

// Large outputs are cut, so that history stays bounded (dkron #1566).
func TestRegressionDkron1566LargeOutputs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		big := strings.Repeat("x", 3<<20)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte(big))
			return fmt.Errorf("%s", big)
		})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second).Until(rig.At("00:01:40"))})
		r.Start()
		r.AdvanceTo("00:02:00")
		rows := r.Ledger("job")
		if len(rows) != 100 {
			t.Errorf("%d rows", len(rows))
		}
		for _, x := range rows {
			if len(x.Output) != 64<<10 || !x.OutputTruncated || len(x.Error) > 8<<10 {
				t.Fatalf("%d bytes of output, %d of error", len(x.Output), len(x.Error))
			}
		}
	})
}

// A copy of an old directory, opened much later, fires nothing of the past but
// what its policies ask for.
func TestRegressionOldBackup(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), Misfire: chronos.MisfireSkip})
		r.MustPut(chronos.Job{ID: "once", Schedule: chronos.At(rig.At("00:30:00")), StartDeadline: time.Hour})
		r.Start()
		r.AdvanceTo("00:10:00")
		backup := r.Crash()
		backup.Stop()
		r.AdvanceTo("12:10:00")
		backup.Open()
		backup.MustHandle(rig.Succeed)
		backup.Start()
		backup.AdvanceTo("13:10:00")
		backup.WantLedger("01:00:00-12:00:00 x12 missed(catch_up)", "13:00:00 succeeded")
		rig.WantSame(t, "once", backup.LedgerText("once"), []string{"00:30:00 missed(deadline)"})
		backup.WantStarts("13:00:00")
		backup.Stop()
	})
}

// A clock that was set back makes an instant due that has its row already. A
// range of instants that begins there must not stop the node: the row stands,
// and the rest is accounted for.
func TestRegressionRangeMeetsARow(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.Stop()
		node, err := raftfsm.OpenNode(raftfsm.Config{ID: "local", Dir: r.Opts.Dir, Logger: rig.Quiet, NoCompaction: true})
		r.Must(err)
		propose := func(c *raftfsm.Command) *raftfsm.Result {
			t.Helper()
			c.Now = time.Now().UnixNano()
			res, err := node.Propose(r.Ctx, []*raftfsm.Command{c})
			r.Must(err)
			return res[0]
		}
		due := func(n int) int64 { return rig.Epoch.Add(time.Duration(n) * time.Minute).UnixNano() }
		def := &store.Definition{Schedule: "@every 1m", Handler: "h", Retry: &store.Retry{MaxAttempts: 1}}
		propose(&raftfsm.Command{Body: &raftfsm.Command_Put{Put: &raftfsm.Put{Job: "job", Definition: def, NextDue: due(1)}}})
		gen := func() uint64 {
			var g uint64
			r.Must(node.Store().View(func(rd *store.Reader) error {
				job, err := rd.Job("job")
				g = job.GetGeneration()
				return err
			}))
			return g
		}()
		time.Sleep(time.Minute)
		propose(&raftfsm.Command{Body: &raftfsm.Command_Fire{Fire: &raftfsm.Fire{
			Job: "job", Generation: gen, Version: 1, ExpectDue: due(1), NextDue: due(2), Runs: []*raftfsm.Run{{Due: due(1), StartAt: due(1)}},
		}}})
		propose(&raftfsm.Command{Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: "job"}}})
		time.Sleep(3 * time.Minute)
		for _, n := range []uint64{3, 1} {
			span := &raftfsm.Span{From: due(1), To: due(int(n)), Count: n, Status: store.Status_STATUS_SKIPPED, Reason: store.Reason_REASON_PAUSED}
			res := propose(&raftfsm.Command{Body: &raftfsm.Command_Resume{Resume: &raftfsm.Resume{
				Job: "job", BaseVersion: 1, BaseDue: due(2), NextDue: due(5), Paused: span,
			}}})
			if n == 3 && !res.Changed {
				t.Errorf("not resumed: %v", res)
			}
		}
		r.Must(node.Err())
		r.Must(node.Close())
		r.Open()
		rows := r.Ledger("job")
		if len(rows) != 2 || !rows[0].Due.Equal(rig.At("00:01:00")) || rows[0].Status != chronos.StatusPending || rows[1].Count != 2 || !rows[1].RangeTo.Equal(rig.At("00:03:00")) {
			t.Errorf("ledger %v", r.LedgerText("job"))
		}
	})
}
