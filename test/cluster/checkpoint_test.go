package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A node that is cut off saves nothing more. The node that takes over continues from what was saved.
func TestCheckpointMovesToAnotherNode(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		refused, found := make(chan error, 1), make(chan string, 1)
		for name, s := range c.Nodes {
			err := s.Handle("long", func(ctx context.Context, x chronos.Execution) error {
				if last, ok := chronos.LastCheckpoint(ctx); ok {
					found <- string(last.Data)
					return nil
				}
				if err := chronos.Checkpoint(ctx, []byte("by "+name)); err != nil {
					return err
				}
				c.Net.Isolate("addr-" + name)
				refused <- chronos.Checkpoint(ctx, []byte("alone"))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		leader := c.LeaderNode()
		if _, err := leader.Put(t.Context(), chronos.Job{ID: "long", Handler: "long"}); err != nil {
			t.Fatal(err)
		}
		x, err := leader.Trigger(t.Context(), "long", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if err := <-refused; !errors.Is(err, chronos.ErrFenced) {
			t.Errorf("the node that was cut off got %v", err)
		}
		first := <-found
		time.Sleep(time.Second)
		for name, s := range c.Nodes {
			if first == "by "+name {
				c.Net.Join("addr-" + name)
				continue
			}
			if x, err = s.Execution(t.Context(), x.ID); err != nil || x.Status != chronos.StatusSucceeded || x.Attempt != 2 {
				t.Errorf("on %s: %+v, %v", name, x, err)
			}
		}
		time.Sleep(10 * time.Second)
	})
}
