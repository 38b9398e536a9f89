package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The clock of the caller is ahead. So its items are due for it, and a node has them, but has not started them.
func TestCallsReachItemsThatANodeHasNotStarted(t *testing.T) {
	t.Parallel()
	clock := new(testhook.Clock)
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b")
		c.Change = func(o *chronos.Options) {
			if o.Node == "b" {
				testhook.Of(o).Clock = clock
			}
		}
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		ctx, caller := t.Context(), c.Nodes["b"]
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(nil, c.EndRun("b"))
		for job, call := range map[string]func(job string){
			"paused":   func(job string) { must(nil, caller.Pause(ctx, job, "")) },
			"canceled": func(job string) { must(caller.CancelAll(ctx, chronos.Query{Job: job, Group: "order"})) },
			"replaced": func(job string) {
				must(caller.Trigger(ctx, job, chronos.TriggerRequest{Group: "order", Replace: true, At: time.Now().Add(time.Hour)}))
			},
		} {
			c.MustPut(chronos.Job{ID: job, Handler: "h"})
			clock.Set(400 * time.Millisecond)
			x, err := caller.Trigger(ctx, job, chronos.TriggerRequest{Group: "order"})
			if err != nil || x.Status != chronos.StatusRunning {
				t.Fatalf("%s: it is %s (%v)", job, x.Status, err)
			}
			call(job)
			time.Sleep(2 * time.Second)
			if x, err = caller.Execution(ctx, x.ID); err != nil || x.Ran() || len(c.StartsByNode(job)) > 0 {
				t.Errorf("%s: it is %s, and has started on %v (%v)", job, rig.RecordText(x), c.StartsByNode(job), err)
			}
		}
		must(nil, caller.Resume(ctx, "paused"))
		time.Sleep(2 * time.Second)
		if starts := c.StartsByNode("paused"); starts["a"] != 1 {
			t.Errorf("after the resume it has started on %v", starts)
		}
	})
}

func TestQueryFindsAllKeysOfReplacements(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		for _, job := range []string{"job", "everywhere"} {
			r.MustPut(chronos.Job{ID: job, Handler: "h", Placement: chronos.Placement{EveryNode: job == "everywhere"}})
			for _, key := range []string{"booked", "", "moved", "moved again"} {
				r.MustTrigger(job, chronos.TriggerRequest{Group: "order", Replace: true, Key: key, At: time.Now().Add(time.Minute)})
			}
		}
		r.MustTrigger("job", chronos.TriggerRequest{Group: "other", Key: "book", At: time.Now().Add(time.Minute)})
		want := func(n int, q chronos.Query) {
			t.Helper()
			found := 0
			for x, err := range r.Executions(r.Ctx, q) {
				if found++; err != nil || x.Key != "moved again" {
					t.Errorf("%+v finds the key %q (%v)", q, x.Key, err)
				}
			}
			if found != n {
				t.Errorf("%+v finds %d, want %d", q, found, n)
			}
		}
		for _, status := range []chronos.Status{chronos.StatusPending, chronos.StatusSucceeded} {
			for _, key := range []string{"booked", "moved", "moved again"} {
				want(2, chronos.Query{Key: key})
				want(1, chronos.Query{Key: key, Job: "job", Group: "order"})
				want(1, chronos.Query{Key: key, Job: "everywhere", Status: []chronos.Status{status}})
				want(0, chronos.Query{Key: key, Group: "other"})
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
