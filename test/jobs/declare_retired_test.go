package jobs

import (
	"context"
	"errors"
	"slices"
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

// While a node of the old release still has the handler, also one that restarts, the
// execution waits for it.
func TestUndeclaredJobWaitsForANodeWithItsHandler(t *testing.T) {
	t.Parallel()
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
