package executions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// drip returns a handler with two steps, and an hour's sleep between them. They note the payload and the time.
func (e *effects) drip(ctx context.Context, x chronos.Execution) error {
	note := func(context.Context) (int, error) {
		e.note(fmt.Sprintf("%s@%s", x.Payload, time.Now().UTC().Format("15:04")))
		return 0, nil
	}
	if _, err := chronos.Step(ctx, "first", note); err != nil {
		return err
	}
	if err := chronos.Sleep(ctx, "nap", time.Hour); err != nil {
		return err
	}
	_, err := chronos.Step(ctx, "second", note)
	return err
}

func wantSleeping(r *rig.Node, id, until string) {
	r.T.Helper()
	x := r.MustExecution(id)
	if !x.Sleeping || !x.ReadyAt.Equal(rig.At(until)) || x.Stage != chronos.StageWaiting || x.Waiting != chronos.WaitingInstant || x.Error != "" {
		r.T.Errorf("it does not sleep until %s: %+v", until, x)
	}
}

func TestSleepSurvivesCrashAndStop(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		job := chronos.Job{Delivery: chronos.AtMostOnce, StartDeadline: time.Second, Timeout: time.Minute, Retry: chronos.Retry{MaxElapsed: time.Minute}}
		id := startOne(r, job, all.drip)
		r.AdvanceTo("00:10:00")
		after := r.Crash()
		r.Stop()
		after.Start()
		after.StopFor(10 * time.Minute)
		after.MustHandle(all.drip)
		after.Start()
		wantSleeping(after, id, "01:00:00")
		steps, err := after.Steps(r.Ctx, id)
		if want := []chronos.SavedStep{{Name: "first", At: rig.Epoch}, {Name: "nap", At: rig.Epoch, Until: rig.At("01:00:00")}}; err != nil || !slices.Equal(steps, want) {
			r.T.Errorf("the steps are %v (%v)", steps, err)
		}
		if x := awaitEnd(after, id, chronos.StatusSucceeded); x.Sleeping || x.Attempts[0].Reason != chronos.ReasonPostponed {
			r.T.Errorf("after the sleep: %+v", x)
		}
		all.want(r, "@00:00 @01:00")
		after.Stop()
	})
}

// An attempt that is repeated during a sleep does not begin the sleep again.
func TestSleepKeepsItsTime(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, all.drip)
		r.AdvanceTo("00:10:00")
		wantCount(r, 0)(r.RetryNow(r.Ctx, chronos.Query{Job: "job"}))
		r.Must(r.Cancel(r.Ctx, id))
		if x := r.MustExecution(id); x.Sleeping {
			r.T.Errorf("a canceled execution sleeps: %+v", x)
		}
		_, err := r.Redrive(r.Ctx, id)
		r.Must(err)
		r.AdvanceTo("00:20:00")
		wantSleeping(r, id, "01:00:00")
		r.Must(r.Cancel(r.Ctx, id))
		r.AdvanceTo("02:00:00")
		_, err = r.Redrive(r.Ctx, id)
		r.Must(err)
		if x := awaitEnd(r, id, chronos.StatusSucceeded); x.Attempt != 3 {
			r.T.Errorf("a sleep that had passed has ended an attempt: %+v", x)
		}
		all.want(r, "@00:00 @02:00")
	})
}

// Each part between two sleeps has the job's retries, their first delay, and MaxElapsed for itself.
func TestRetriesCountFromTheStartAfterASleep(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true, MaxElapsed: 90 * time.Second}}
		id := startOne(r, job, func(ctx context.Context, x chronos.Execution) error {
			if x.LastAttempt != (x.Attempt%2 == 0) {
				r.T.Errorf("LastAttempt is %t in attempt %d", x.LastAttempt, x.Attempt)
			}
			if x.Attempt%2 == 1 || x.Attempt == 6 {
				return rig.ErrBoom
			}
			return chronos.Sleep(ctx, fmt.Sprint(x.Attempt), time.Hour)
		})
		r.AdvanceTo("00:30:00")
		wantSleeping(r, id, "01:01:00")
		wantCount(r, 0)(r.CountExecutions(r.Ctx, chronos.Query{Stage: chronos.StageRetrying}))
		awaitEnd(r, id, chronos.StatusFailed)
		r.WantStarts("00:00:00 00:01:00 01:01:00 01:02:00 02:02:00 02:03:00")
	})
}

func TestSleepsDisplaceNoFailureFromTheHistory(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	var heard effects
	around := func(ctx context.Context, _ chronos.Call) (context.Context, func(chronos.Attempt)) {
		return ctx, func(a chronos.Attempt) {
			if a.Err != nil || a.Final {
				heard.note(fmt.Sprint(a.Number))
			}
		}
	}
	rig.InMemory(t, chronos.Options{Around: []chronos.Around{around}}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, MaxElapsed: time.Minute}}, func(ctx context.Context, x chronos.Execution) error {
			if x.Attempt == 2 {
				return rig.ErrBoom
			}
			for i := range 20 {
				if err := chronos.Sleep(ctx, fmt.Sprint(i), time.Hour); err != nil {
					return err
				}
			}
			return nil
		})
		if x := awaitEnd(r, id, chronos.StatusSucceeded); x.Attempts[1].Status != chronos.StatusFailed || x.Elided != 12 {
			r.T.Errorf("the history is %+v", x)
		}
		heard.want(r, "2")
	})
}

// Whatever a handler does with the error of Sleep, no later step runs early, and the execution does not succeed early.
func TestHandlerMistreatsTheErrorOfSleep(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		treat     func(error) error
		failsWith string
	}{
		"wraps":         {func(err error) error { return fmt.Errorf("drip: %w", err) }, ""},
		"swallows":      {func(error) error { return nil }, ""},
		"joins nil":     {func(err error) error { return errors.Join(nil, err, err) }, ""},
		"permanent":     {chronos.Permanent, ""},
		"own delay":     {func(err error) error { return chronos.RetryAfter(time.Second, err) }, ""},
		"joins another": {func(err error) error { return errors.Join(err, rig.ErrBoom) }, rig.ErrBoom.Error()},
		"replaces":      {func(error) error { return rig.ErrBoom }, rig.ErrBoom.Error()},
		"flattens":      {func(err error) error { return errors.New(err.Error()) }, `sleeps in "nap" until 2000-01-01T01:00:00Z; the handler must return this error`},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				var all effects
				id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
					slept := chronos.Sleep(ctx, "nap", time.Hour)
					if err := all.run(ctx, "later"); slept == nil {
						return err
					} else if !errors.Is(slept, chronos.ErrSleeping) || !errors.Is(err, slept) {
						r.T.Errorf("Sleep returns %v, and then Step %v", slept, err)
					}
					return c.treat(slept)
				})
				r.AdvanceTo("00:59:59")
				all.want(r, "")
				if c.failsWith == "" {
					wantSleeping(r, id, "01:00:00")
					awaitEnd(r, id, chronos.StatusSucceeded)
					all.want(r, "later")
				} else if x := awaitEnd(r, id, chronos.StatusFailed); !strings.Contains(x.Error, c.failsWith) {
					r.T.Errorf("the error is %q", x.Error)
				}
			})
		})
	}
}

func TestSwallowedMistakeOfSleepFailsTheExecution(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			_ = chronos.Sleep(ctx, "", time.Hour)
			_ = all.run(ctx, "later")
			return nil
		})
		awaitEnd(r, id, chronos.StatusFailed)
		all.want(r, "")
	})
}

// An attempt that has timed out has failed. Its retry sleeps for the rest of the time.
func TestSleepAfterTheTimeout(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{Timeout: time.Second, Retry: chronos.Retry{MaxAttempts: 2}}, func(ctx context.Context, x chronos.Execution) error {
			if x.Attempt == 1 {
				<-ctx.Done()
			}
			return chronos.Sleep(ctx, "nap", time.Hour)
		})
		r.AdvanceTo("00:01:00")
		wantSleeping(r, id, "01:00:01")
		if x := r.MustExecution(id); x.Attempt != 2 || x.Attempts[0].Status != chronos.StatusTimedOut {
			r.T.Errorf("the history is %+v", x)
		}
	})
}

// Two drips, a1 and a2, and what else the job has.
func TestWhatWaitsForASleeper(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	const together, inTurn = "a1@00:00 a2@00:00 a1@01:00 a2@01:00", "a1@00:00 a1@01:00 a2@01:00 a2@02:00"
	key := chronos.Concurrency{Key: "k"}
	for name, c := range map[string]struct {
		job    chronos.Job
		second chronos.TriggerRequest // its group is also that of the first
		want   string
	}{
		"no slot":      {chronos.Job{Overlap: chronos.OverlapAllowAll, Concurrency: key}, chronos.TriggerRequest{}, together},
		"no Parallel":  {chronos.Job{Parallel: 1, Concurrency: key}, chronos.TriggerRequest{}, together},
		"its group":    {chronos.Job{Parallel: 5}, chronos.TriggerRequest{Group: "a"}, inTurn},
		"Replace":      {chronos.Job{}, chronos.TriggerRequest{Group: "a", Replace: true}, inTurn},
		"OverlapQueue": {chronos.Job{Overlap: chronos.OverlapQueue}, chronos.TriggerRequest{}, together},
		"a buffer":     {chronos.Job{TriggerOverlap: chronos.OverlapBufferAll}, chronos.TriggerRequest{}, inTurn},
		"CancelOther":  {chronos.Job{TriggerOverlap: chronos.OverlapCancelOther}, chronos.TriggerRequest{Group: "a"}, "a1@00:00 a2@00:00 a2@01:00"},
	} {
		t.Run(name, func(t *testing.T) {
			var log rig.SafeBuffer
			rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}, func(r *rig.Node) {
				var all effects
				r.MustHandle(all.drip)
				r.MustPut(c.job)
				r.Start()
				r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("a1"), Group: c.second.Group})
				r.AdvanceTo("00:00:10")
				c.second.Payload = []byte("a2")
				r.MustTrigger("job", c.second)
				r.AdvanceTo("03:00:00")
				all.want(r, c.want)
			})
			if got := log.WithoutFindings(); got != "" {
				t.Errorf("the log has %q", got)
			}
		})
	}
}

// Items that wait for a slot do not wait for a sleeper, so the log does not say so.
func TestSleeperIsNotBlamedForABusyKey(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			time.Sleep(10 * time.Second)
			return chronos.Sleep(ctx, "nap", time.Hour)
		})
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "k"}})
		r.Start()
		for range 2 {
			triggerItems(r, plainItems(2))
			time.Sleep(time.Minute)
		}
	})
	if strings.Contains(log.String(), "wait behind") {
		t.Error(log.String())
	}
}

func TestCancelGroupStopsADrip(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		r.MustHandle(all.drip)
		r.MustPut(chronos.Job{})
		r.Start()
		triggerItems(r, itemsOf("a", 2))
		r.AdvanceTo("00:10:00")
		wantCount(r, 2)(r.CancelGroup(r.Ctx, "job", "a"))
		r.AdvanceTo("03:00:00")
		all.want(r, "a1@00:00")
	})
}

func TestPausesHoldWhatWakesUp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		job       chronos.Job
		group     string
		onlyGroup bool
	}{{}, {job: chronos.Job{Parallel: 1}}, {group: "a"}, {group: "a", onlyGroup: true}} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			var all effects
			r.MustHandle(all.drip)
			r.MustPut(c.job)
			r.Start()
			id := r.MustTrigger("job", chronos.TriggerRequest{Group: c.group}).ID
			r.AdvanceTo("00:10:00")
			if c.onlyGroup {
				r.Must(r.PauseGroup(r.Ctx, "job", c.group, ""))
			} else {
				r.Must(r.Pause(r.Ctx, "job", ""))
			}
			r.AdvanceTo("02:00:00")
			if x := r.MustExecution(id); x.Sleeping || x.Waiting != chronos.WaitingPaused {
				r.T.Errorf("in the pause: %+v", x)
			}
			r.Must(errors.Join(r.Resume(r.Ctx, "job"), r.ResumeGroup(r.Ctx, "job", "a")))
			awaitEnd(r, id, chronos.StatusSucceeded)
			all.want(r, "@00:00 @02:00")
		})
	}
}

// Sleepers take nothing from a new item. When all wake at once, Parallel limits them.
func TestCrowdOfSleepers(t *testing.T) {
	t.Parallel()
	const sleepers, parallel = 1500, 10 // more than one log entry changes
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		var running, full atomic.Int32
		r.Must(r.Handle("h", func(ctx context.Context, x chronos.Execution) error {
			if string(x.Payload) == "new" {
				return nil
			}
			if err := chronos.Sleep(ctx, "nap", time.Until(rig.At("01:00:00"))); err != nil {
				return err
			}
			defer running.Add(-1)
			if n := running.Add(1); n > parallel {
				r.T.Errorf("%d run at once", n)
			} else if n == parallel {
				full.Add(1)
			}
			return rig.Busy(time.Second)(ctx, x)
		}))
		r.MustPut(chronos.Job{Parallel: parallel})
		r.Start()
		items := plainItems(sleepers)
		for i := range sleepers / 2 {
			items[2*i].Group = fmt.Sprint(i)
		}
		triggerItems(r, items)
		r.AdvanceTo("00:30:00")
		if x := awaitEnd(r, r.MustTrigger("job", itemOf("new")).ID, chronos.StatusSucceeded); x.EndedAt.After(rig.At("00:30:01")) {
			r.T.Errorf("a new item ends at %v", x.EndedAt)
		}
		r.AdvanceTo("01:00:00")
		time.Sleep((sleepers/parallel + 30) * time.Second)
		wantCount(r, sleepers+1)(r.CountExecutions(r.Ctx, chronos.Query{Stage: chronos.StageSucceeded}))
		if full.Load() == 0 {
			r.T.Error("the limit was never reached")
		}
	})
}

// backUpDrips returns a backup from 00:40 with drips that sleep until 01:00, 01:20 and 01:20. An item waits behind the last.
func backUpDrips(t *testing.T, jobs ...chronos.Job) (file []byte, ids []string) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(new(effects).drip)
		for _, job := range jobs {
			r.MustPut(job)
		}
		r.Start()
		ids = append(ids, r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("early")}).ID)
		r.AdvanceTo("00:20:00")
		for _, group := range []string{"", "a", "a"} {
			ids = append(ids, r.MustTrigger("job", chronos.TriggerRequest{Payload: fmt.Append(nil, len(ids)), Group: group}).ID)
		}
		r.AdvanceTo("00:40:00")
		var out bytes.Buffer
		r.Must(r.Backup(r.Ctx, &out))
		file = out.Bytes()
	})
	return file, ids
}

// An execution that sleeps beyond a restore cannot have gone on since the backup, so each kind of restore keeps it.
func TestSleepSurvivesARestore(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, c := range []struct {
		delivery chronos.Delivery
		carryOn  bool
		lost     int
	}{{chronos.AtLeastOnce, true, 0}, {chronos.AtLeastOnce, false, 2}, {chronos.AtMostOnce, true, 2}} {
		file, ids := backUpDrips(t, chronos.Job{Parallel: 1, Delivery: c.delivery})
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			var all effects
			r.AdvanceTo("01:10:00")
			r.Must(r.RestoreWith(r.Ctx, bytes.NewReader(file), chronos.RestoreOptions{CarryOn: c.carryOn}))
			wantSleeping(r, ids[1], "01:20:00")
			wantSleeping(r, ids[2], "01:20:00")
			r.MustHandle(all.drip)
			r.Start()
			wantCount(r, c.lost)(r.RedriveAll(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusLost}}))
			r.AdvanceTo("03:00:00")
			slices.Sort(all.done)
			all.want(r, "1@01:20 2@01:20 3@01:20 3@02:20 early@01:10")
		})
	}
}

// A restore goes through more sleepers than one transaction changes, and between those that it ends.
func TestRestoreOfACrowdOfSleepers(t *testing.T) {
	t.Parallel()
	const items, overdue = 1500, 300
	nap := func(ctx context.Context, x chronos.Execution) error {
		return chronos.Sleep(ctx, "nap", time.Duration(len(x.Payload))*time.Hour)
	}
	var file bytes.Buffer
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Must(r.Handle("h", nap))
		r.MustPut(chronos.Job{Parallel: 100})
		r.Start()
		all := slices.Repeat([]chronos.TriggerRequest{itemOf("123")}, items)
		for i := range overdue {
			all[i*items/overdue] = itemOf("1")
		}
		triggerItems(r, all)
		r.AdvanceTo("00:10:00")
		r.Must(r.Backup(r.Ctx, &file))
	})
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		r.AdvanceTo("02:00:00")
		r.Must(r.Restore(r.Ctx, &file))
		r.Must(r.Handle("h", nap))
		r.Start()
		r.AdvanceTo("04:00:00")
		wantCount(r, overdue)(r.CountExecutions(r.Ctx, chronos.Query{Stage: chronos.StageFailed}))
		wantCount(r, items-overdue)(r.CountExecutions(r.Ctx, chronos.Query{Stage: chronos.StageSucceeded}))
	})
}

// The end of an execution that has slept through a restore is no repetition, so a job that runs at most once follows it.
func TestFollowerOfASleeperAfterARestore(t *testing.T) {
	t.Parallel()
	follower := chronos.Job{ID: "next", Handler: "next", Delivery: chronos.AtMostOnce, Follow: chronos.Follow{Job: "job", Each: true}}
	file, _ := backUpDrips(t, chronos.Job{Parallel: 1}, follower)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.AdvanceTo("01:10:00")
		r.Must(r.RestoreWith(r.Ctx, bytes.NewReader(file), chronos.RestoreOptions{CarryOn: true}))
		r.MustHandle(new(effects).drip)
		r.MustHandleAs("next", rig.Succeed)
		r.Start()
		r.AdvanceTo("03:00:00")
		for status, want := range map[chronos.Status]int{chronos.StatusSucceeded: 2, chronos.StatusMissed: 2} {
			wantCount(r, want)(r.CountExecutions(r.Ctx, chronos.Query{Job: "next", Status: []chronos.Status{status}}))
		}
	})
}

// A rollback to a release without the job cancels no drip, asleep or awake.
func TestSleeperKeepsAJobThatIsNoLongerDeclared(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		release := func(job string) {
			r.StopFor(time.Second)
			r.Must(r.Handle(job, all.drip))
			_, err := r.Declare(r.Ctx, "program", []chronos.Job{{ID: job, Handler: job}})
			r.Must(err)
			r.Start()
		}
		release("drip")
		id := r.MustTrigger("drip", chronos.TriggerRequest{}).ID
		r.AdvanceTo("00:10:00")
		release("older")
		r.AdvanceTo("02:00:00")
		if r.Status().Trouble["drip"] == "" {
			r.T.Error("the status does not name the job")
		}
		release("drip")
		awaitEnd(r, id, chronos.StatusSucceeded)
	})
}

// The error of an attempt that may not sleep says why, and does not blame the handler.
func TestErrorOfASleepThatCameTooLate(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{Timeout: time.Second}, func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			return chronos.Sleep(ctx, "nap", time.Hour)
		})
		if x := awaitEnd(r, id, chronos.StatusTimedOut); x.Error != `chronos: the attempt was over before sleep "nap" could begin` {
			r.T.Errorf("the error is %q", x.Error)
		}
	})
}
