package jobs

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

func calledJobs(r *rig.Node) (ids []string) {
	for _, x := range r.Calls() {
		ids = append(ids, x.Job)
	}
	r.ForgetCalls()
	slices.Sort(ids)
	return ids
}

func TestRunAtStartThenHourly(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), RunAtStart: true})
		r.AdvanceTo("00:10:00")
		r.Start()
		r.AdvanceTo("01:20:00")
		r.StopRun()
		r.Start()
		r.StopFor(time.Minute)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.WantStarts("00:10:00 01:00:00 01:20:00 01:21:00")
	})
}

func TestRunAtStartFollowsTheJob(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		for _, id := range []string{"deleted", "edited", "paused", "stays"} {
			r.MustPut(chronos.Job{ID: id, RunAtStart: true})
		}
		r.MustPut(chronos.Job{ID: "gains"})
		_, err := r.Declare(r.Ctx, "app", []chronos.Job{{ID: "retired", Handler: "h", RunAtStart: true}})
		r.Must(err)
		r.MustTrigger("retired", chronos.TriggerRequest{At: rig.At("05:00:00")})
		r.Start()
		rig.WantSame(t, "first start", calledJobs(r), []string{"deleted", "edited", "paused", "retired", "stays"})

		r.Must(r.Delete(r.Ctx, "deleted"))
		r.MustPut(chronos.Job{ID: "edited"})
		r.MustPut(chronos.Job{ID: "gains", RunAtStart: true})
		r.Must(r.Pause(r.Ctx, "paused", ""))
		_, err = r.DeclareWith(r.Ctx, "app", nil, chronos.DeclareOptions{AllowEmpty: true})
		r.Must(err)
		r.StopRun()
		r.Start()
		rig.WantSame(t, "second start", calledJobs(r), []string{"gains", "stays"})
		r.Must(r.Backup(r.Ctx, &backup))
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Must(r.Restore(r.Ctx, &backup))
		r.Start()
		rig.WantSame(t, "after a restore", calledJobs(r), []string{"gains", "stays"})
	})
}

// A job whose handler or labels this node lacks belongs to another program, and is no reason to warn. A job that
// was paused at the start has had its turn.
func TestRunAtStartLeavesOut(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	opts := chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	rig.WithReceiver(t, opts, rig.AnswerWith(200), func(r *rig.Node, _ *rig.Receiver) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "elsewhere", RunAtStart: true, Placement: chronos.Placement{EveryNode: true, Labels: map[string]string{"gpu": "yes"}}})
		r.MustPut(chronos.Job{ID: "foreign", RunAtStart: true, Handler: "other"})
		r.MustPut(chronos.Job{ID: "webhook", RunAtStart: true, Webhook: &chronos.Webhook{URL: "http://receiver.test/"}})
		r.MustPut(chronos.Job{ID: "paused"})
		r.Must(r.Pause(r.Ctx, "paused", ""))
		chronos.Define(r.Scheduler, chronos.Job{ID: "paused", RunAtStart: true}, noOrder)
		r.Start()
		r.Must(r.Resume(r.Ctx, "paused"))
		r.Func("late", chronos.Every(time.Hour), nothing)
		for job, want := range map[string]int{"elsewhere": 0, "foreign": 0, "webhook": 1, "paused": 0} {
			if n := r.CountRecords(job); n != want {
				t.Errorf("%s has %d executions, want %d", job, n, want)
			}
		}
		if strings.Contains(log.String(), "RunAtStart") {
			t.Errorf("the log says:\n%s", &log)
		}
	})
}

// A late call that comes while Run declares another runs its new definition, not the stored one.
func TestRunAtStartAwaitsTheDefinition(t *testing.T) {
	t.Parallel()
	var nextWrite atomic.Pointer[chan struct{}] // while it is set, each write to the log waits for a value
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = func() error {
			if next := nextWrite.Load(); next != nil {
				<-*next
			}
			return nil
		}
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Handler: "job", RunAtStart: true, Payload: []byte("1")})
		r.Start()
		r.AdvanceTo("00:00:01")
		next := make(chan struct{})
		nextWrite.Store(&next)
		writeOnce := func(storesFirst bool) {
			next <- struct{}{}
			synctest.Wait()
			if _, err := r.Get(r.Ctx, "first"); (err == nil) != storesFirst {
				t.Errorf("the second call does not come while the first job is written: %v", err)
			}
		}
		go r.Func("first", chronos.Every(time.Hour), nothing)
		writeOnce(false) // it announces the handler
		var got atomic.Int64
		go chronos.Define(r.Scheduler, chronos.Job{ID: "job", RunAtStart: true, Payload: []byte("2")}, func(_ context.Context, _ chronos.Execution, n int64) error {
			got.Add(n)
			return nil
		})
		synctest.Wait()
		writeOnce(true)
		close(next)
		r.AdvanceTo("00:00:02")
		if got.Load() != 2 {
			t.Errorf("the payloads add up to %d", got.Load())
		}
	})
}

// A program that restarts again and again must not pile up runs, although Define queues triggers.
func TestRunAtStartUnderOverlap(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		chronos.Define(r.Scheduler, chronos.Job{ID: "job", RunAtStart: true}, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
			return rig.Busy(time.Minute)(ctx, x)
		})
		r.Start()
		r.StopRun()
		r.Start()
		r.AdvanceTo("00:05:00")
		var got []string
		for _, x := range r.Ledger("job") {
			got = append(got, fmt.Sprint(x.Status, " by ", x.Actor))
		}
		rig.WantSame(t, "ledger", got, []string{"succeeded by chronos", "skipped by chronos"})
	})
}

func TestRunAtStartOfLateCall(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var runs atomic.Int64
		for start := range int64(2) {
			r.Start()
			chronos.Define(r.Scheduler, chronos.Job{ID: "job", RunAtStart: true}, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
				return counting(&runs)(ctx)
			})
			r.Func("another", chronos.Every(time.Hour), nothing)
			time.Sleep(time.Second)
			r.StopFor(time.Second)
			if runs.Load() != start+1 {
				t.Errorf("%d runs after %d starts", runs.Load(), start+1)
			}
		}
	})
}

func TestRunAtStartOfManyJobs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		jobs := make([]chronos.Job, 3_000)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprint("job-", i), Handler: "h", RunAtStart: i%2 == 0}
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Start()
		r.AdvanceTo("00:01:00")
		if ids := calledJobs(r); len(ids) != 1_500 || len(slices.Compact(ids)) != 1_500 {
			t.Errorf("%d runs", len(ids))
		}
	})
}

func TestRunAtStartInACluster(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		c.MustPut(chronos.Job{ID: "job", Handler: "h", RunAtStart: true})
		for i, name := range c.Names {
			c.Close(name)
			c.Open(name)
			c.Run(name, "h")
			time.Sleep(5 * time.Second)
			if n := len(c.Starts()); n != i+1 {
				t.Errorf("%d runs after %d restarts", n, i+1)
			}
		}
	})
}

func TestRunAtStartAfterTimedPause(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		for id, pause := range map[string]chronos.PauseOptions{
			"ended": {Until: rig.At("00:01:00")},
			"held":  {Until: rig.At("00:01:00"), HoldAll: true},
			"lasts": {Until: rig.At("00:03:00")},
		} {
			r.MustPut(chronos.Job{ID: id, RunAtStart: true})
			r.Must(r.PauseWith(r.Ctx, id, pause))
		}
		r.AdvanceTo("00:02:00")
		r.Start()
		r.AdvanceTo("00:04:00")
		rig.WantSame(t, "jobs that ran", calledJobs(r), []string{"ended", "held"})
	})
}
