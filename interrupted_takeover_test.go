package chronos_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A leader dies while it resolves what a dead node ran. The next one goes on.
func TestClusterTakesOverTakeover(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c", "d", "e"}, func(t *testing.T, c *rig.Cluster) {
		first := c.Leader()
		others := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == first })
		victim, heir := others[0], others[1]
		long := func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			return context.Cause(ctx)
		}
		if err := c.Nodes[victim].Handle("long", long); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes[first].Put(t.Context(), chronos.Job{ID: "job", Handler: "long", Schedule: chronos.Every(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		x, err := c.Nodes[first].Trigger(t.Context(), "job", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.Net.Isolate("addr-" + victim)
		if err := chronos.ExpireInPart(t.Context(), c.Nodes[first], victim); err != nil {
			t.Fatal(err)
		}
		if x, err = c.Nodes[first].Execution(t.Context(), x.ID); err != nil || x.Node != victim {
			t.Fatalf("%+v, %v: this test is about what is left", x, err)
		}
		c.Kill(victim, first)
		if err := c.Nodes[heir].Handle("long", rig.Succeed); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		if x, err = c.Nodes[heir].Execution(t.Context(), x.ID); err != nil || x.Status != chronos.StatusSucceeded || x.Node != heir {
			t.Errorf("%+v, %v: want it to have run on %s", x, err, heir)
		}
	})
}
