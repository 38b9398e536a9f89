package executions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// wantCount returns a check for the result of a call that changes many executions.
func wantCount(r *rig.Node, want int) func(int, error) {
	return func(n int, err error) {
		r.T.Helper()
		if n != want || err != nil {
			r.T.Errorf("it has changed %d, not %d: %v", n, want, err)
		}
	}
}

func pausedGroups(r *rig.Node) (all []chronos.PausedGroup) {
	r.T.Helper()
	for g, err := range r.PausedGroups(r.Ctx, "job") {
		r.Must(err)
		all = append(all, g)
	}
	if counted := r.MustGet("job").State.PausedGroups; counted != len(all) {
		r.T.Errorf("the job counts %d paused groups, and lists %d", counted, len(all))
	}
	return all
}

func TestRetryNow(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Retry: retryInAnHour, Parallel: 9})
		r.MustHandle(failsFirst("a1", "b1", "c1", "p1"))
		r.Start()
		triggerItems(r, itemsOf("a", 2), itemsOf("b", 1), itemsOf("c", 1), plainItems(1), []chronos.TriggerRequest{{At: rig.At("05:00:00")}})
		r.AdvanceTo("00:01:00")
		_, err := r.RetryNow(r.Ctx, chronos.Query{})
		rig.WantField(r.T, err, "Query")
		wantCount(r, 1)(r.RetryNow(r.Ctx, chronos.Query{Group: "b"}))
		r.AdvanceTo("00:02:00")
		r.Must(r.PauseGroup(r.Ctx, "job", "c", ""))
		wantCount(r, 3)(r.RetryNow(r.Ctx, chronos.Query{Job: "job"}))
		wantCount(r, 0)(r.RetryNow(r.Ctx, chronos.Query{Job: "job"}))
		r.AdvanceTo("00:03:00")
		r.Must(r.ResumeGroup(r.Ctx, "job", "c"))
		r.AdvanceTo("02:00:00")
		wantItemStarts(r, "a1@0 b1@0 c1@0 p1@0 b1@60 a1@120 p1@120 a2@130 c1@180")
	})
}

func TestRetryNowForScheduledRunAndPoll(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("1 0 * * *"), Payload: []byte("run")})
		r.MustHandle(func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Hour, nil) })
		r.Start()
		r.AdvanceTo("00:02:00")
		wantCount(r, 1)(r.RetryNow(r.Ctx, chronos.Query{Job: "job"}))
		r.AdvanceTo("01:01:30")
		wantItemStarts(r, "run@60 run@120")
	})
}

func TestPausedGroupIsVisible(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustPut(chronos.Job{PauseGroupOnFailure: true})
		r.MustHandle(failsFirst("a1"))
		r.Start()
		r.Must(r.PauseGroup(chronos.WithActor(r.Ctx, "on call"), "job", "b", "unpaid"))
		items := triggerItems(r, itemsOf("a", 2), itemsOf("b", 1), []chronos.TriggerRequest{{Group: "b", At: rig.At("05:00:00")}})
		r.AdvanceTo("00:01:00")
		r.StopFor(0)
		r.MustHandle(failsFirst())
		r.Start()
		rig.WantSame(r.T, "pauses", []string{fmt.Sprint(pausedGroups(r))}, []string{fmt.Sprint([]chronos.PausedGroup{
			{Group: "a", PausedAt: rig.At("00:00:10"), PausedBy: "chronos", PauseNote: "execution " + items[0].ID + " ended as failed", Failed: items[0].ID},
			{Group: "b", PausedAt: rig.Epoch, PausedBy: "on call", PauseNote: "unpaid"},
		})})
		for i, want := range []chronos.Waiting{"", chronos.WaitingPaused, chronos.WaitingPaused, chronos.WaitingInstant} {
			if one, listed := r.MustExecution(items[i].ID).Waiting, r.Ledger("job")[i].Waiting; one != want || listed != want {
				r.T.Errorf("item %d waits for %q, and in a list for %q; want %q", i, one, listed, want)
			}
		}
		wantCount(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{Stage: chronos.StageFailed}))
		r.AdvanceTo("00:02:00")
		wantItemStarts(r, "a1@0 a1@60 a2@70")
	})
	for _, want := range []string{
		`level=INFO msg="chronos: group paused" job=job group=b actor="on call" note=unpaid`,
		`level=WARN msg="chronos: group paused itself; it waits for Redrive or ResumeGroup" job=job group=a reason=`,
		`level=INFO msg="chronos: group resumed" job=job group=a`,
	} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want %s once, in:\n%s", want, log.String())
		}
	}
}

func TestCallsForOneGroupRefuseMistakes(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		typed := chronos.Define(r.Scheduler, chronos.Job{ID: "job"}, func(context.Context, chronos.Execution, int) error { return nil })
		wantCount(r, 0)(typed.Cancel(r.Ctx, "a"))
		triggerItems(r, itemsOf("a", 3), itemsOf("b", 2), plainItems(1))
		cancel := func(job, group string) error {
			_, err := r.CancelGroup(r.Ctx, job, group)
			return err
		}
		for _, call := range []func(job, group string) error{
			cancel,
			func(job, group string) error { return r.PauseGroup(r.Ctx, job, group, "") },
			func(job, group string) error { return r.ResumeGroup(r.Ctx, job, group) },
		} {
			rig.WantField(r.T, call("job", ""), "group")
			rig.WantField(r.T, call("job", strings.Repeat("x", 257)), "group")
			rig.WantField(r.T, call("", "a"), "job")
			rig.WantError(r.T, call("jbo", "a"), chronos.ErrNotFound)
			r.Must(call("job", "unknown"))
		}
		_, err := typed.Cancel(r.Ctx, "")
		rig.WantField(r.T, err, "group")
		wantCount(r, 3)(typed.Cancel(r.Ctx, "a"))
		wantOutcomes(r, "map[canceled request:3 pending:3]")
	})
}

// There are more pauses than one command removes, and than one page lists.
func TestPausesOfGroupsEndWithTheirJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		for i := range 600 {
			r.Must(r.PauseGroup(r.Ctx, "job", fmt.Sprintf("g%03d", i), ""))
		}
		if all := pausedGroups(r); len(all) != 600 || all[599].Group != "g599" {
			r.T.Errorf("%d are paused", len(all))
		}
		r.Must(r.Delete(r.Ctx, "job"))
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:00:10")), RemoveAfter: true})
		r.Must(r.PauseGroup(r.Ctx, "job", "a", ""))
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:01:00")
		if all := pausedGroups(r); len(all) != 1 {
			r.T.Errorf("%d are paused", len(all))
		}
		r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		_, err := r.Get(r.Ctx, "job")
		rig.WantError(r.T, err, chronos.ErrNotFound)
	})
}

// A restore keeps the pause, the place of the failure, and what a later replacement has to supersede.
func TestRepairAfterRestore(t *testing.T) {
	t.Parallel()
	for carryOn, want := range map[bool]string{true: "a1@0 b1@0 a1@60 new@60 a2@70", false: "a1@0 b1@0 a1@60 new@60"} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{PauseGroupOnFailure: true})
			r.MustHandle(failsFirst("a1", "b1"))
			r.Start()
			items := triggerItems(r, itemsOf("a", 2), itemsOf("b", 2))
			r.AdvanceTo("00:01:00")
			var backup bytes.Buffer
			r.Must(r.Backup(r.Ctx, &backup))
			r.StopFor(0)
			r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: carryOn}))
			r.MustHandle(failsFirst())
			r.Start()
			if all := pausedGroups(r); len(all) != 2 {
				r.T.Errorf("paused: %v", all)
			}
			_, err := r.Redrive(r.Ctx, items[0].ID)
			r.Must(err)
			r.MustTrigger("job", chronos.TriggerRequest{Group: "b", Replace: true, Payload: []byte("new")})
			wantCount(r, 0)(r.RedriveAll(r.Ctx, chronos.Query{Group: "b"}))
			r.AdvanceTo("00:02:00")
			wantItemStarts(r, want)
		})
	}
}

func TestReplaceSupersedesFailures(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Retention: chronos.Retention{Age: time.Hour}, Concurrency: chronos.Concurrency{PerGroup: 1_000}})
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if string(x.Payload) == "new" || x.Attempt > 1 {
				return nil
			}
			return rig.ErrBoom
		})
		r.Start()
		failed := triggerItems(r, itemsOf("b", 1), itemsOf("a", 700)) // more than one log entry reaches
		r.Must(r.Cancel(r.Ctx, r.MustTrigger("job", chronos.TriggerRequest{Group: "a", At: rig.At("05:00:00")}).ID))
		r.AdvanceTo("00:01:00")
		wantFailing(r, "job 701")
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Replace: true, Payload: []byte("new")})
		r.AdvanceTo("00:02:00")
		wantFailing(r, "job 1")
		if all, err := r.UnrepairedFailures(r.Ctx, "job"); all["job"].Last != failed[0].ID {
			r.T.Errorf("%v, %v", all, err)
		}
		wantCount(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{Job: "job"}))
		triggerItems(r, itemsOf("c", 1))
		r.AdvanceTo("00:03:00")
		wantOutcomes(r, "map[canceled request:1 failed:1 failed replaced:700 succeeded:2]")

		r.AdvanceTo("02:00:00") // retention removes the failure that its group lists
		r.MustTrigger("job", chronos.TriggerRequest{Group: "c", Replace: true, Payload: []byte("new")})
		r.AdvanceTo("02:01:00")
		wantFailing(r)
	})
}

// More retries wait than one log entry ends, and none of them starts meanwhile.
func TestReplaceEndsManyRetries(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Retry: retryInAnHour, TriggerOverlap: chronos.OverlapAllowAll})
		r.MustHandle(rig.Fail)
		r.Start()
		triggerItems(r, itemsOf("a", 700))
		r.AdvanceTo("00:01:00")
		r.Must(r.PauseGroup(r.Ctx, "job", "a", ""))
		wantCount(r, 700)(r.RetryNow(r.Ctx, chronos.Query{Job: "job"}))
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Replace: true, At: rig.At("05:00:00")})
		r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("02:00:00")
		wantOutcomes(r, "map[canceled replaced:700 pending:1]")
	})
}

// An item whose time passes during a pause or an outage runs before one that comes later.
func TestOverdueItemsKeepTheirPlace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job     chronos.Job
		group   string
		distant int // items of the group that stay in the future
		paused  bool
	}{
		"group, pause":       {group: "a", paused: true},
		"group, restart":     {group: "a"},
		"large group":        {group: "a", distant: 20},
		"queue, restart":     {job: chronos.Job{TriggerOverlap: chronos.OverlapQueue}},
		"parallel, pause":    {job: chronos.Job{Parallel: 1}, paused: true},
		"parallel, restart":  {job: chronos.Job{Parallel: 1}},
		"every node, paused": {job: chronos.Job{Placement: chronos.Placement{EveryNode: true}}, group: "a", paused: true},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				item := func(payload string, at time.Time) {
					r.MustTrigger("job", chronos.TriggerRequest{Group: c.group, Payload: []byte(payload), At: at})
				}
				r.MustPut(c.job)
				for range c.distant {
					item("distant", rig.At("05:00:00"))
				}
				item("second", rig.At("00:00:20"))
				item("first", rig.At("00:00:10"))
				if c.paused {
					r.Must(r.Pause(r.Ctx, "job", ""))
				}
				r.StopFor(time.Minute)
				item("third", time.Time{})
				item("fourth", time.Now())
				r.MustHandle(rig.Busy(10 * time.Second))
				r.Start()
				r.Must(r.Resume(r.Ctx, "job"))
				r.AdvanceTo("00:03:00")
				wantItemStarts(r, "first@60 second@70 third@80 fourth@90")
			})
		})
	}
}

// A crowd has waited for an hour, which outweighs any priority. Each attempt takes a minute.
func TestFewPassCrowdAtKey(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for name, limit := range map[string]chronos.Concurrency{"slot": {Key: "k"}, "rate": {Key: "k", Rate: 1}} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Minute))
				r.MustPut(chronos.Job{Concurrency: limit, TriggerOverlap: chronos.OverlapAllowAll})
				r.MustPut(chronos.Job{ID: "login", Concurrency: limit, TriggerOverlap: chronos.OverlapAllowAll, Priority: 1})
				r.MustPut(chronos.Job{ID: "cleanup", Concurrency: limit, Priority: -1})
				triggerItems(r, plainItems(400))
				r.Start()
				r.AdvanceTo("01:00:30")
				r.ForgetCalls()
				r.MustTrigger("cleanup", chronos.TriggerRequest{})
				_, err := r.TriggerAll(r.Ctx, "login", plainItems(100))
				r.Must(err)
				r.AdvanceTo("02:40:30")
				starts := map[string]int{}
				for _, x := range r.Calls() {
					starts[x.Job]++
				}
				if starts["login"] < 60 || starts["job"] == 0 || starts["cleanup"] > 0 { // by lot, the crowd gets one turn in eight
					r.T.Errorf("of 100 turns: %v", starts)
				}
			})
		})
	}
}

func TestPlainItemWaitsForOverdueUnderHoldAll(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue})
		r.MustHandle(rig.Busy(10 * time.Second))
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("suspend"), At: rig.At("00:01:00")})
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{HoldAll: true}))
		r.AdvanceTo("00:02:00")
		r.MustTrigger("job", itemOf("reactivate"))
		r.AdvanceTo("00:03:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:04:00")
		wantItemStarts(r, "suspend@180 reactivate@190")
	})
}

// An item that has waited behind an overdue one was never copied for each node. Its redrive is.
func TestRedriveForEveryNodeBehindOverdue(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Placement: chronos.Placement{EveryNode: true}})
		r.MustHandle(rig.Busy(10 * time.Second))
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a", At: rig.At("00:01:00")})
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:02:00")
		behind := r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		r.Must(r.Cancel(r.Ctx, behind.ID))
		r.Must(r.Resume(r.Ctx, "job"))
		if x, err := r.Redrive(r.Ctx, behind.ID); err != nil || x.ID == behind.ID {
			r.T.Errorf("%s is redriven as %s: %v", behind.ID, x.ID, err)
		}
	})
}

// Version 1 fails while version 2 waits. No policy may lose version 2 for that.
func TestReplacementRunsAfterFailure(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for name, job := range map[string]chronos.Job{
		"skip":               {TriggerOverlap: chronos.OverlapSkip, Retry: retryInAnHour},
		"pause of the job":   {PauseOnFailure: true},
		"pause of the group": {PauseGroupOnFailure: true},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(job)
				r.MustHandle(failsFirst("v1"))
				r.Start()
				r.MustTrigger("job", chronos.TriggerRequest{Group: "v", Payload: []byte("v1"), Replace: true})
				r.AdvanceTo("00:00:05")
				r.MustTrigger("job", chronos.TriggerRequest{Group: "v", Payload: []byte("v2"), Replace: true})
				r.AdvanceTo("03:00:00")
				wantItemStarts(r, "v1@0 v2@10")
				wantFailing(r)
			})
		})
	}
}

// A redriven item with a checkpoint is completed. It does so before the replacement, whose work it would undo.
func TestReplacementRunsAfterCheckpoint(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			return errors.Join(chronos.Checkpoint(ctx, []byte("half")), failsFirst("v1")(ctx, x))
		})
		r.Start()
		xs := triggerItems(r, itemsOf("v", 3))
		r.AdvanceTo("00:00:15")
		_, err := r.Redrive(r.Ctx, xs[0].ID)
		r.Must(err)
		r.MustTrigger("job", chronos.TriggerRequest{Group: "v", Payload: []byte("v4"), Replace: true})
		r.AdvanceTo("00:02:00")
		wantItemStarts(r, "v1@0 v2@10 v1@20 v4@30")
	})
}

// The first item fails after ten seconds, and its job pauses groups.
func TestRepairOfPausedGroup(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	redriveAll := func(r *rig.Node, want int) {
		wantCount(r, want)(r.RedriveAll(r.Ctx, chronos.Query{Job: "job", Group: "a"}))
	}
	for name, c := range map[string]struct {
		job    chronos.Job
		repair func(r *rig.Node, xs []chronos.Execution)
		want   string
	}{
		"a later one was canceled": {chronos.Job{}, func(r *rig.Node, xs []chronos.Execution) {
			r.AdvanceTo("00:01:00")
			r.Must(r.Cancel(r.Ctx, xs[1].ID))
			both := []chronos.Status{chronos.StatusFailed, chronos.StatusCanceled}
			wantCount(r, 2)(r.RedriveAll(r.Ctx, chronos.Query{Job: "job", Group: "a", Status: both}))
		}, "a1@0 a1@60 a2@70 a3@80"},
		"later ones have missed their deadline": {chronos.Job{StartDeadline: time.Minute}, func(r *rig.Node, _ []chronos.Execution) {
			r.AdvanceTo("00:05:00")
			r.MustTrigger("job", chronos.TriggerRequest{Group: "a", Payload: []byte("a4")})
			redriveAll(r, 3)
		}, "a1@0 a1@300 a2@310 a3@320 a4@330"},
		"a person has paused it before": {chronos.Job{}, func(r *rig.Node, _ []chronos.Execution) {
			r.AdvanceTo("00:00:05")
			r.Must(r.PauseGroup(r.Ctx, "job", "a", ""))
			r.AdvanceTo("00:01:00")
			redriveAll(r, 1)
			r.AdvanceTo("00:02:00")
			r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		}, "a1@0 a1@120 a2@130 a3@140"},
		"retention has removed the failure": {chronos.Job{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node, _ []chronos.Execution) {
			r.AdvanceTo("05:00:00")
			if all := pausedGroups(r); len(all) != 1 || all[0].Failed != "" {
				r.T.Errorf("paused: %+v", all)
			}
			r.Must(r.ResumeGroup(r.Ctx, "job", "a"))
		}, "a1@0 a2@18000 a3@18010"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				c.job.PauseGroupOnFailure = true
				r.MustPut(c.job)
				r.MustHandle(failsFirst("a1"))
				r.Start()
				c.repair(r, triggerItems(r, itemsOf("a", 3)))
				r.AdvanceTo("05:01:00")
				wantItemStarts(r, c.want)
			})
		})
	}
}

// Two items fail, and retention removes the first. The repair of the second does not make up for it.
func TestPauseOutlastsRepairOfOtherFailure(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{PauseGroupOnFailure: true, Concurrency: chronos.Concurrency{PerGroup: 2}, Retention: chronos.Retention{Age: 2 * time.Hour}})
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if string(x.Payload) == "a2" {
				time.Sleep(110 * time.Minute)
			}
			return rig.ErrBoom
		})
		r.Start()
		triggerItems(r, itemsOf("a", 2))
		r.AdvanceTo("03:30:00")
		wantCount(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{Job: "job"}))
		if all := pausedGroups(r); len(all) != 1 {
			r.T.Errorf("paused: %+v", all)
		}
	})
}

func TestPauseNamesFailureOnEachNode(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		s := c.LeaderNode()
		for _, node := range c.Nodes {
			if err := node.Handle("fails", failsFirst("a1")); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		c.MustPut(chronos.Job{ID: "job", Handler: "fails", PauseGroupOnFailure: true, Placement: chronos.Placement{EveryNode: true}})
		if _, err := s.TriggerAll(t.Context(), "job", itemsOf("a", 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		repaired := 0
		for range 4 {
			for g, err := range s.PausedGroups(t.Context(), "job") {
				if _, redriveErr := s.Redrive(t.Context(), g.Failed); err != nil || redriveErr != nil {
					t.Fatalf("%+v: %v, %v", g, err, redriveErr)
				}
				repaired++
			}
		}
		if repaired != 3 {
			t.Errorf("the pause has ended after %d repairs", repaired)
		}
	})
}

// Only a person ends the pause of a group. So its job is reported if items wait for that, and otherwise removed.
func TestRetiredJobWithPausedGroup(t *testing.T) {
	t.Parallel()
	for items, stays := range map[int]bool{1: false, 2: true} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(failsFirst("a1"))
			_, err := r.Declare(r.Ctx, "app", []chronos.Job{{ID: "job", Handler: "h", PauseGroupOnFailure: true}})
			r.Must(err)
			r.Start()
			triggerItems(r, itemsOf("a", items))
			r.AdvanceTo("00:01:00")
			_, err = r.Declare(r.Ctx, "app", []chronos.Job{{ID: "other", Handler: "h"}})
			r.Must(err)
			r.AdvanceTo("01:00:00")
			_, err = r.Get(r.Ctx, "job")
			if trouble := fmt.Sprint(r.Status().Trouble); errors.Is(err, chronos.ErrNotFound) == stays || strings.Contains(trouble, "call ResumeGroup") != stays {
				r.T.Errorf("with %d items: %v, %s", items, err, trouble)
			}
		})
	}
}

// A job with a higher limit would find a slot, and leave none for the one that has waited longer.
func TestHigherLimitDoesNotPassAtKey(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{Key: "k"}, TriggerOverlap: chronos.OverlapAllowAll})
		r.MustPut(chronos.Job{ID: "wide", Priority: -1, Concurrency: chronos.Concurrency{Key: "k", Limit: 2}})
		r.MustHandle(rig.Busy(10 * time.Second))
		r.Start()
		triggerItems(r, plainItems(2))
		r.AdvanceTo("00:00:05")
		r.MustTrigger("wide", itemOf("wide"))
		r.AdvanceTo("00:01:00")
		wantItemStarts(r, "p1@0 p2@10 wide@10")
	})
}
