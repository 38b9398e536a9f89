package operation

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A result that only one release can read goes to a node with that release.
func TestStepResultGoesToTheReleaseThatReadsIt(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		var writer atomic.Pointer[string]
		var refused atomic.Bool
		for name, s := range c.Nodes {
			must(t, s.Handle("steps", func(ctx context.Context, _ chronos.Execution) error {
				if writer.CompareAndSwap(nil, &name); *writer.Load() != name {
					_, err := chronos.Step(ctx, "charge", func(context.Context) (int, error) { return 0, rig.ErrBoom })
					refused.Store(true)
					return err
				}
				if _, err := chronos.Step(ctx, "charge", func(context.Context) (string, error) { return "receipt", nil }); err != nil || refused.Load() {
					return err
				}
				return rig.ErrBoom // the retry prefers another node
			}))
		}
		c.MustPut(chronos.Job{ID: "job", Handler: "steps", Retry: chronos.Retry{MaxAttempts: 2}})
		x, err := c.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{})
		must(t, err)
		if x, err = c.LeaderNode().Wait(t.Context(), x.ID); err != nil || x.Status != chronos.StatusSucceeded {
			t.Errorf("%+v (%v)", x, err)
		}
	})
}

// A step whose result cannot be saved waits for room, and does not run again.
func TestStepWaitsWhileTheDiskIsFull(t *testing.T) {
	t.Parallel()
	full, all := fillableDisks(t), everyDisk
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			_, err := chronos.Step(ctx, "charge", func(ctx context.Context) (int, error) {
				full.Store(&all)
				return 1, rig.Busy(time.Minute)(ctx, x)
			})
			return err
		})
		r.MustPut(chronos.Job{})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:02:00")
		full.Store(nil)
		r.AdvanceTo("00:04:00")
		r.WantLedger("trigger 00:00:00 succeeded")
		r.WantStarts("00:00:00")
	})
}
