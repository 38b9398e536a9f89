package cluster

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A firewall forgets all open connections. New ones work.
func TestAllConnectionsGoSilent(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for range 3 { // so that each node has had connections to each other
			time.Sleep(2 * time.Second)
			for _, from := range c.Names {
				for _, to := range c.Names {
					c.Net.Silence("addr-"+from, "addr-"+to)
				}
			}
			time.Sleep(7 * time.Second)
			for name, s := range c.Nodes {
				began := time.Now()
				if err := s.Sync(t.Context()); err != nil || !s.Status().Ready || time.Since(began) > 2*time.Second {
					t.Fatalf("%s after %v: %v, ready: %v", name, time.Since(began), err, s.Status().Ready)
				}
			}
		}
	})
}
