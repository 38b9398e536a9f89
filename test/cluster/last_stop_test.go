package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestCloseDoesNotWaitForAnAbandonedCall(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		s := c.Nodes[node]
		if err := c.EndRun(node); err != nil {
			t.Fatal(err)
		}
		c.Net.Silence("addr-"+c.Leader(), "addr-"+node) // the answer arrives, but not the entry
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := s.Put(ctx, chronos.Job{ID: "job", Handler: "h"})
		rig.WantError(t, err, chronos.ErrUncertain)
		c.Net.Isolate("addr-" + node)
		began := time.Now()
		c.Close(node)
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close has taken %v", took)
		}
	})
}
