package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

type order struct {
	ID       string
	Customer int
}

func nothing(context.Context) error { return nil }

func noOrder(context.Context, chronos.Execution, order) error { return nil }

func ignore[T any](context.Context, chronos.Execution, T) error { return nil }

func counting(n *atomic.Int64) func(context.Context) error {
	return func(context.Context) error {
		n.Add(1)
		return nil
	}
}

// ownedJobs lists the jobs of a scheduler with their owners.
func ownedJobs(t *testing.T, s *chronos.Scheduler) (out []string) {
	t.Helper()
	for j, err := range s.Jobs(t.Context(), nil) {
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, j.ID+"="+j.Labels[chronos.OwnerLabel])
	}
	return out
}

// nextLine returns the file and the line after its call.
func nextLine() string {
	_, file, line, _ := runtime.Caller(1)
	return fmt.Sprintf("%s:%d", file, line+1)
}

func TestFunctionThatLeavesTheCodeLosesItsJob(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var runs atomic.Int64
		r.MustPut(hourly("put"))
		_, err := r.Declare(r.Ctx, "other", []chronos.Job{hourly("theirs")})
		r.Must(err)
		r.Func("stays", chronos.Every(time.Minute), counting(&runs))
		r.Func("leaves", chronos.Every(time.Minute), nothing)
		r.Start()
		r.AdvanceTo("00:03:30")
		rig.WantSame(t, "jobs", ownedJobs(t, r.Scheduler), []string{"leaves=program", "put=", "stays=program", "theirs=other"})

		r.StopFor(time.Second)
		r.Start() // a program that uses neither Func nor Define
		r.StopFor(time.Second)
		r.MustGet("leaves")

		r.Func("stays", chronos.Every(time.Minute), counting(&runs))
		r.Start()
		rig.WantSame(t, "jobs", ownedJobs(t, r.Scheduler), []string{"put=", "stays=program", "theirs=other"})
		r.AdvanceTo("00:05:30")
		if v := r.MustGet("stays").Version; v != 1 || runs.Load() != 5 {
			t.Errorf("version %d after %d runs, want 1 after 5", v, runs.Load())
		}
	})
}

func TestRunReportsAllMistakesWithTheirLines(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Owner: "shop"}, func(r *rig.Node) {
		s, every := r.Scheduler, chronos.Every(time.Hour)
		_, err := s.Declare(r.Ctx, "other", []chronos.Job{hourly("theirs")})
		r.Must(err)
		r.MustHandleAs("taken", rig.Succeed)
		type hidden struct{ id string }
		want := map[string]string{}
		good := nextLine()
		s.Func("good", every, nothing)
		want[nextLine()] = "25 is not between 0 and 23"
		s.Func("hour", chronos.Cron("0 25 * * *"), nothing)
		want[nextLine()] = "is already defined at " + good
		s.Func("good", every, nothing)
		want[nextLine()] = "fn: is nil"
		s.Func("nil", every, nil)
		want[nextLine()] = "Job.ID"
		s.Func("a b", every, nothing)
		want[nextLine()] = `belongs to "other"`
		s.Func("theirs", every, nothing)
		want[nextLine()] = `"taken"`
		s.Func("taken", every, nothing)
		want[nextLine()] = "has no due time after now"
		s.Func("past", chronos.At(time.Now().Add(-time.Hour)), nothing)
		want[nextLine()] = "has no exported field"
		chronos.Define(s, chronos.Job{ID: "hidden"}, func(_ context.Context, _ chronos.Execution, h hidden) error { return errors.New(h.id) })
		want[nextLine()] = "cannot be read from JSON"
		chronos.Define(s, chronos.Job{ID: "error"}, func(_ context.Context, _ chronos.Execution, err error) error { return err })
		want[nextLine()] = "Job.Payload: is not a jobs.order"
		chronos.Define(s, chronos.Job{ID: "payload", Payload: []byte("[]")}, noOrder)
		want[nextLine()] = "fn: is nil"
		chronos.Define[order](s, chronos.Job{ID: "typed-nil"}, nil)
		want[nextLine()] = "has no exported field"
		chronos.Define(s, chronos.Job{ID: "pointer"}, ignore[*hidden])
		want[nextLine()] = "cannot be read from JSON" // the cause, not that the payload does not fit
		chronos.Define(s, chronos.Job{ID: "channel", Payload: []byte("1")}, ignore[chan int])
		want[nextLine()] = "cannot be read from JSON"
		chronos.Define(s, chronos.Job{ID: "func"}, ignore[func()])
		// JSON can store these, and the payloads fit.
		chronos.Define(s, chronos.Job{ID: "any"}, ignore[any])
		chronos.Define(s, chronos.Job{ID: "own-json"}, ignore[*big.Int])
		chronos.Define(s, chronos.Job{ID: "own-text"}, ignore[netip.Addr])
		chronos.Define(s, chronos.Job{ID: "no-fields", Payload: []byte(`{"AddedLater":7}`)}, ignore[struct{}])
		chronos.Define(s, chronos.Job{ID: "nested", Payload: []byte(`{"Order":{"ID":"a","AddedLater":7}}`)}, ignore[struct{ Order order }])
		want[nextLine()] = "Job.Retry.MaxAttempts"
		retry := chronos.Define(s, chronos.Job{ID: "retry", Retry: chronos.Retry{MaxAttempts: -1}}, noOrder)

		_, err = retry.Trigger(r.Ctx, order{}, chronos.TriggerRequest{})
		rig.WantField(t, err, "Job.Retry.MaxAttempts")
		err = s.Run(r.Ctx)
		rig.WantError(t, err, chronos.ErrInvalid)
		for line := range strings.Lines(err.Error()) {
			place, _, _ := strings.Cut(line, ": job ")
			if text, known := want[place]; !known || !strings.Contains(line, text) {
				t.Errorf("%q, want %q", line, text)
			}
			delete(want, place)
		}
		if len(want) > 0 {
			t.Errorf("not reported: %v", want)
		}
		rig.WantSame(t, "jobs", ownedJobs(t, s), []string{"theirs=other"})
	})
}

// A program may build its jobs in a loop, from one set of maps.
func TestDefineCopiesItsJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		labels, parents, payload := map[string]string{}, map[string]string{}, []byte("0")
		for _, id := range []string{"1", "2", "3"} {
			if id == "3" {
				r.Start()
			}
			labels["tenant"], parents["source"], payload[0] = id, id, id[0]
			chronos.Define(r.Scheduler, chronos.Job{
				ID: id, Payload: payload, Labels: labels, Placement: chronos.Placement{Labels: labels}, Follow: chronos.Follow{Labels: parents},
			}, ignore[int])
		}
		for _, id := range []string{"1", "2", "3"} {
			if j := r.MustGet(id); string(j.Payload) != id || j.Labels["tenant"] != id || j.Placement.Labels["tenant"] != id || j.Follow.Labels["source"] != id {
				t.Errorf("job %s has the payload %s, and the labels %v, %v and %v", id, j.Payload, j.Labels, j.Placement.Labels, j.Follow.Labels)
			}
		}
		if len(labels) != 1 {
			t.Errorf("the labels of the caller have become %v", labels)
		}
	})
}

// A job that no call names may still get one after Run has begun. Run waits a minute for that if the job was
// defined so, or if it is paused, because its removal would end the pause.
func TestRunSparesJobsThatMayComeLate(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		define := func(ids ...string) {
			for _, id := range ids {
				r.Func(id, chronos.Every(time.Hour), nothing)
			}
		}
		define("early", "leaves", "paused", "paused-leaves")
		r.Start()
		define("late-leaves")
		r.Must(errors.Join(r.Pause(r.Ctx, "paused", ""), r.Pause(r.Ctx, "paused-leaves", "")))
		r.StopFor(time.Second)
		define("early")
		r.Start()
		r.AdvanceTo("00:01:00")
		wantJobs(r, "early:program:1 late-leaves:program:1 paused:program:1 paused-leaves:program:1")
		define("paused")
		r.AdvanceTo("00:01:02")
		wantJobs(r, "early:program:1 paused:program:2")
		if !r.MustGet("paused").State.Paused {
			t.Error("the pause has ended")
		}
	})
}

// A call that overtakes the first declaration shows that Run has begun too early, so more may follow.
func TestRunSparesJobsWhileCallsGoOn(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "comes-last", Labels: map[string]string{chronos.OwnerLabel: "program"}})
		early := chronos.Define(r.Scheduler, chronos.Job{ID: "early"}, noOrder)
		go early.Trigger(r.Ctx, order{}, chronos.TriggerRequest{}) // it only keeps Run waiting
		synctest.Wait()
		r.Start()
		r.Func("late", chronos.Every(time.Hour), nothing)
		r.AdvanceTo("00:00:30")
		r.MustGet("comes-last")
	})
}

// A program can call Run again, after a refusal as after a stop.
func TestDefineBetweenRuns(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "other", hourly("theirs"))
		r.Func("theirs", chronos.Every(time.Hour), nothing)
		rig.WantError(t, r.Run(r.Ctx), chronos.ErrConflict)
		r.Must(r.Delete(r.Ctx, "theirs"))
		r.Func("between", chronos.Every(time.Hour), nothing)

		r.Start() // it still declares when it is stopped, so nobody serves the late call
		var late sync.WaitGroup
		late.Go(func() { r.Func("late", chronos.Every(time.Hour), nothing) })
		synctest.Wait()
		r.StopRun()
		late.Wait()
		r.AdvanceTo("00:00:01")

		r.Start()
		r.AdvanceTo("00:00:02")
		rig.WantSame(t, "jobs", ownedJobs(t, r.Scheduler), []string{"between=program", "late=program", "theirs=program"})
		if labels := r.MustGet("between").Labels; labels["chronos.late"] != "" {
			t.Errorf("a call before Run has the labels %v", labels)
		}
	})
}

// A job that is defined late must keep its state over a restart, although Run first declares a list without it.
func TestCallsAfterRunHasBegun(t *testing.T) {
	t.Parallel()
	for _, early := range []bool{true, false} {
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			var runs atomic.Int64
			release := func(late ...string) {
				if early {
					r.Func("early", chronos.Every(time.Hour), nothing)
				}
				r.Start()
				for _, id := range late {
					time.Sleep(time.Second)
					r.Func(id, chronos.Every(time.Minute), counting(&runs))
					r.MustGet(id)
				}
			}
			release("runs", "paused", "leaves")
			r.Must(r.Pause(r.Ctx, "paused", "it charges twice"))
			r.AdvanceTo("00:01:30")
			r.StopFor(time.Second)
			release("runs", "paused")
			r.AdvanceTo("00:05:30")
			if j := r.MustGet("paused"); !j.State.Paused || j.Version != 1 {
				t.Errorf("paused: %v, at version %d", j.State.Paused, j.Version)
			}
			if runs.Load() != 2+4 {
				t.Errorf("%d runs", runs.Load())
			}
			_, err := r.Get(r.Ctx, "leaves")
			rig.WantError(t, err, chronos.ErrNotFound)
		})
	}
}

func TestLateMistakeStopsNoOtherJob(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.Start()
		r.Func("typo", chronos.Cron("0 9 * * *"), nothing)
		r.Func("leaves", chronos.Cron("0 9 * * *"), nothing)
		r.StopFor(time.Second)
		_, err := r.Declare(r.Ctx, "other", []chronos.Job{hourly("theirs")})
		r.Must(err)
		r.Start()
		var runs atomic.Int64
		place := nextLine()
		r.Func("typo", chronos.Cron("0 90 * * *"), nothing)
		if !strings.Contains(log.String(), "has a mistake") {
			t.Errorf("the log says:\n%s", &log)
		}
		r.Func("theirs", chronos.Every(time.Minute), nothing)
		r.Func("good", chronos.Every(time.Minute), counting(&runs))
		r.AdvanceTo("00:03:30")
		rig.WantSame(t, "jobs", ownedJobs(t, r.Scheduler), []string{"good=program", "theirs=other", "typo=program"})
		if n := strings.Count(log.String(), "has a mistake"); n != 2 || runs.Load() != 3 {
			t.Errorf("%d runs, and %d errors in the log:\n%s", runs.Load(), n, &log)
		}
		if trouble := r.Status().Trouble; !strings.Contains(trouble["typo"], place) {
			t.Errorf("trouble: %v", trouble)
		}
		if err := r.EndRun(); !errors.Is(err, chronos.ErrInvalid) || !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("Run: %v", err)
		}
	})
}

func TestManyLateCallsAtOnce(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var runs atomic.Int64
		var callers sync.WaitGroup
		for i := range 50 {
			callers.Go(func() {
				job := chronos.Define(r.Scheduler, chronos.Job{ID: fmt.Sprint("job-", i)}, func(ctx context.Context, _ chronos.Execution, _ int) error { return counting(&runs)(ctx) })
				if _, err := job.Trigger(r.Ctx, i, chronos.TriggerRequest{}); err != nil {
					t.Error(err)
				}
			})
		}
		r.Start()
		callers.Wait()
		r.AdvanceTo("00:02:00")
		if n := len(ownedJobs(t, r.Scheduler)); n != 50 || runs.Load() != 50 {
			t.Errorf("%d jobs, %d runs", n, runs.Load())
		}
	})
}

func TestTypedTriggersBeforeRun(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.Func("report", chronos.Every(time.Hour), nothing)
		r.Start()
		r.StopFor(time.Second)

		var got []string
		remind := chronos.Define(r.Scheduler, chronos.Job{ID: "remind"}, func(ctx context.Context, x chronos.Execution, o order) error {
			got = append(got, o.ID+"/"+x.Group)
			return rig.Busy(time.Second)(ctx, x)
		})
		_, err := remind.Trigger(chronos.WithActor(r.Ctx, "customer"), order{ID: "a"}, chronos.TriggerRequest{})
		r.Must(err)
		_, err = remind.TriggerAll(r.Ctx, []order{{ID: "b"}, {ID: "c"}}, nil)
		r.Must(err)
		_, err = remind.TriggerAll(r.Ctx, []order{{"d", 1}, {"e", 1}}, func(o order) chronos.TriggerRequest {
			return chronos.TriggerRequest{Group: fmt.Sprint(o.Customer), At: rig.At("00:01:00"), Replace: true}
		})
		r.Must(err)
		_, err = remind.Trigger(r.Ctx, order{}, chronos.TriggerRequest{Payload: []byte("{}")})
		rig.WantField(t, err, "TriggerRequest.Payload")

		r.Func("report", chronos.Every(time.Hour), nothing) // the triggers came before this call, and have not removed its job
		r.Start()
		r.AdvanceTo("00:02:00")
		r.StopRun()
		rig.WantSame(t, "calls", got, []string{"a/", "b/", "c/", "e/1"})
		if v, actor := r.MustGet("report").Version, r.MustGet("remind").State.Actor; v != 1 || actor != "" {
			t.Errorf("report is at version %d, and remind was made by %q", v, actor)
		}
	})
}

func TestDefineKeepsThePoliciesOfItsJob(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job   chronos.Job
		group string
		want  string // starts, in seconds
	}{
		"default":       {want: "0 1 2"},
		"skip":          {job: chronos.Job{Overlap: chronos.OverlapSkip}, want: "0"},
		"skip triggers": {job: chronos.Job{TriggerOverlap: chronos.OverlapSkip}, group: "g", want: "0"},
		"allow all":     {job: chronos.Job{Overlap: chronos.OverlapAllowAll}, want: "0 0 0"},
		"group":         {group: "g", want: "0 1 2"},
		"per group":     {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 2}}, group: "g", want: "0 0 1"},
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			starts := make(chan string, 3)
			c.job.ID = "job"
			job := chronos.Define(r.Scheduler, c.job, func(ctx context.Context, x chronos.Execution, _ int) error {
				starts <- fmt.Sprint(time.Now().Second())
				return rig.Busy(time.Second)(ctx, x)
			})
			r.Start()
			_, err := job.TriggerAll(r.Ctx, []int{1, 2, 3}, func(int) chronos.TriggerRequest { return chronos.TriggerRequest{Group: c.group} })
			r.Must(err)
			r.AdvanceTo("00:00:10")
			var got []string
			for len(starts) > 0 {
				got = append(got, <-starts)
			}
			rig.WantSame(t, name, got, strings.Fields(c.want))
		})
	}
}

// The untyped Trigger and the HTTP API can send a defined job any payload.
func TestPayloadOfAnotherTypeFails(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		chronos.Define(r.Scheduler, chronos.Job{ID: "remind", Retry: chronos.Retry{MaxAttempts: 5}}, noOrder)
		r.Start()
		for payload, want := range map[string]chronos.Status{
			`{"Invoice":7}`: chronos.StatusFailed, `7`: chronos.StatusFailed, `{"ID":7}`: chronos.StatusFailed,
			`{"ID":"a","AddedLater":7}`: chronos.StatusSucceeded, `{"AddedLater":7,"id":""}`: chronos.StatusSucceeded, ``: chronos.StatusSucceeded,
		} {
			x, err := r.Wait(r.Ctx, r.MustTrigger("remind", chronos.TriggerRequest{Payload: []byte(payload)}).ID)
			if err != nil || x.Status != want || x.Attempt != 1 {
				t.Errorf("%s: %s (%v), want %s", payload, rig.RecordText(x), err, want)
			}
		}
	})
}

func TestDeclareAndFuncCannotShareAnOwner(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Owner: "shop"}, func(r *rig.Node) {
		_, err := r.Declare(r.Ctx, "shop", []chronos.Job{hourly("report")})
		r.Must(err)
		r.Func("other", chronos.Every(time.Hour), nothing)
		rig.WantField(t, r.Run(r.Ctx), "Options.Owner")
		declare(r, "shop", hourly("report")) // the mistake is that of Func, which came second

		r.StopFor(time.Second) // the next release has Func in place of Declare
		r.Func("report", chronos.Every(time.Hour), nothing)
		_, err = r.Declare(r.Ctx, "shop", []chronos.Job{hourly("other")})
		rig.WantField(t, err, "owner")
		r.Start()
		rig.WantSame(t, "jobs", ownedJobs(t, r.Scheduler), []string{"report=shop"})
	})
}

func TestTooManyFuncs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for i := range 5_100 {
			r.Func(fmt.Sprint("job-", i), chronos.Schedule{}, nothing)
		}
		if err := r.Run(r.Ctx); err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), `"job-5000"`) {
			t.Errorf("Run: %.300v", err)
		}
	})
}
