package jobs

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A job that is paused when it is no longer declared, or after that, goes all the same.
func TestUndeclaredJobIsNotKeptByALaterPause(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(time.Minute, rig.ErrBoom))
		r.Start()
		declare(r, "app", hourly("old"), chronos.Job{ID: "kept", Handler: "none"})
		r.AdvanceTo("01:00:10")
		declare(r, "app", chronos.Job{ID: "kept", Handler: "none"})
		r.Must(r.Pause(r.Ctx, "old", ""))
		r.AdvanceTo("01:03:00")
		wantJobs(r, "kept:app:1")
	})
}

// A release takes a job and its handler away while an execution waits for another attempt.
// Nobody can run that any more: it is canceled, and the job goes.
func TestUndeclaredJobWithoutHandlerGoes(t *testing.T) {
	rig.OnDisk(t, chronos.Options{DrainTimeout: time.Second}, func(r *rig.Node) {
		r.MustHandleAs("gone", rig.Busy(time.Hour))
		r.Start()
		old := hourly("old")
		old.Handler = "gone"
		declare(r, "app", old, hourly("kept"))
		r.AdvanceTo("01:00:10")
		r.StopFor(time.Second)
		r.MustHandle(rig.Succeed)
		declare(r, "app", hourly("kept"))
		r.Start()
		r.AdvanceTo("01:00:40")
		if j := r.MustGet("old"); !j.State.Retiring {
			t.Errorf("%+v", j.State)
		}
		r.AdvanceTo("01:05:00")
		wantJobs(r, "kept:app:1")
		if got := r.LedgerText("old"); !slices.Equal(got, []string{"01:00:00 canceled(deleted) #2"}) && !slices.Equal(got, []string{"01:00:00 canceled(deleted)"}) {
			t.Errorf("%q", got)
		}
	})
}

// A release lacks a job and its handler, and is rolled back. A redrive could not save the job's only item, because
// a job that is declared after its removal is a new job.
func TestSingleQueuedItemKeepsAnUndeclaredJob(t *testing.T) {
	for name, c := range map[string]struct{ job, triggers, item chronos.Overlap }{
		"Overlap":                      {job: chronos.OverlapQueue},
		"TriggerOverlap, as in Define": {triggers: chronos.OverlapQueue},
		"the item's own policy":        {item: chronos.OverlapQueue},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				job := chronos.Job{ID: "job", Handler: "h", Overlap: c.job, TriggerOverlap: c.triggers}
				bare := job
				bare.ID = "bare"
				r.Start()
				declare(r, "app", job, bare, hourly("kept"))
				item := r.MustTrigger("job", chronos.TriggerRequest{Overlap: c.item, Payload: []byte("order")})
				r.MustTrigger("bare", chronos.TriggerRequest{Overlap: c.item})
				declare(r, "app", hourly("kept"))
				r.AdvanceTo("00:05:00")
				rig.WantSame(r.T, "stuck jobs", slices.Sorted(maps.Keys(r.Status().Trouble)), []string{"job"})

				declare(r, "app", job, hourly("kept"))
				r.MustHandle(rig.Succeed)
				r.AdvanceTo("00:06:00")
				if x := r.MustExecution(item.ID); x.Status != chronos.StatusSucceeded {
					r.T.Error(rig.RecordText(x))
				}
			})
		})
	}
}

func TestItemThatBypassesTheQueueDoesNotKeepAnUndeclaredJob(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		declare(r, "app",
			chronos.Job{ID: "by-job", Handler: "h", Overlap: chronos.OverlapQueue, TriggerOverlap: chronos.OverlapAllowAll},
			chronos.Job{ID: "by-item", Handler: "h", TriggerOverlap: chronos.OverlapQueue},
		)
		r.MustTrigger("by-job", chronos.TriggerRequest{Payload: []byte("order")})
		r.MustTrigger("by-item", chronos.TriggerRequest{Payload: []byte("order"), Overlap: chronos.OverlapAllowAll})
		declare(r, "app", hourly("kept"))
		r.AdvanceTo("00:05:00")
		wantJobs(r, "kept:app:1")
	})
}

// What becomes of a job that is no longer declared depends on what is left of it. The log and the status name
// those for which a person has to act, and the log does so once.
func TestWhatKeepsAnUndeclaredJob(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Hour))
		r.Start()
		items := map[string]string{}
		jobs := []chronos.Job{
			{ID: "runs", Handler: "h"}, {ID: "paused", Handler: "h"}, {ID: "paused-until", Handler: "h"}, {ID: "paused-idle", Handler: "gone"},
			{ID: "no-handler", Handler: "gone"}, {ID: "queue", Handler: "gone", TriggerOverlap: chronos.OverlapQueue},
		}
		declare(r, "app", jobs...)
		for _, j := range jobs {
			items[j.ID] = r.MustTrigger(j.ID, chronos.TriggerRequest{}).ID
		}
		r.MustTrigger("queue", chronos.TriggerRequest{})
		r.Must(errors.Join(r.Pause(r.Ctx, "paused", ""), r.Pause(r.Ctx, "paused-idle", "")))
		r.Must(r.PauseWith(r.Ctx, "paused-until", chronos.PauseOptions{Until: rig.At("05:00:00")}))
		declare(r, "app", hourly("kept"))
		r.Must(r.Cancel(r.Ctx, items["paused-idle"]))
		r.AdvanceTo("00:05:00")
		const remaining = "kept:app:1 paused:app:2 paused-until:app:2 queue:app:2 runs:app:2"
		wantJobs(r, remaining)
		rig.WantSame(t, "trouble", slices.Sorted(maps.Keys(r.Status().Trouble)), []string{"paused", "queue"})
		for message, want := range map[string]int{`cannot finish" job=paused `: 1, `cannot finish" job=queue`: 1, `cannot finish" job=runs`: 0, "canceled its executions": 1} {
			if n := strings.Count(log.String(), message); n != want {
				t.Errorf("the log says %q %d times, want %d:\n%s", message, n, want, &log)
			}
		}

		_, err := r.Redrive(r.Ctx, items["no-handler"]) // brings the job back, in vain
		r.Must(err)
		r.AdvanceTo("00:10:00")
		wantJobs(r, remaining)
	})
}

// While a node of the old release still has the handler, also one that restarts, the
// execution waits for it.
func TestUndeclaredJobWaitsForANodeWithItsHandler(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		work := func(ctx context.Context, _ chronos.Execution) error {
			return rig.Busy(2*time.Minute)(ctx, chronos.Execution{})
		}
		if err := c.Nodes["b"].Handle("long", work); err != nil {
			t.Fatal(err)
		}
		long := chronos.Job{ID: "long", Handler: "long", Schedule: chronos.Every(time.Minute)}
		if _, err := c.Nodes["a"].Declare(t.Context(), "app", []chronos.Job{long, hourly("kept")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(70 * time.Second)
		if _, err := c.Nodes["a"].Declare(t.Context(), "app", []chronos.Job{hourly("kept")}); err != nil {
			t.Fatal(err)
		}
		c.Close("b")
		time.Sleep(time.Minute)
		if j, err := c.LeaderNode().Get(t.Context(), "long"); err != nil || j.State.Unfinished != 1 {
			t.Fatalf("while its node is down: %+v, %v", j.State, err)
		}
		c.Open("b")
		if err := c.Nodes["b"].Handle("long", work); err != nil {
			t.Fatal(err)
		}
		c.Run("b", "h")
		time.Sleep(3 * time.Minute)
		if _, err := c.LeaderNode().Get(t.Context(), "long"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the job is still there: %v", err)
		}
		for x, err := range c.LeaderNode().Executions(t.Context(), chronos.Query{Job: "long"}) {
			if err != nil || x.Status != chronos.StatusSucceeded {
				t.Errorf("%s, %v", rig.RecordText(x), err)
			}
		}
	})
}
