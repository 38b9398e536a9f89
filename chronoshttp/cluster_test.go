package chronoshttp

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// What a node knows of a dead leader is never shown as current: neither under the next leader, nor without a majority.
func TestDeadLeaderIsStale(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *testrig.Cluster) {
		alive := []string{"a", "b", "c"}
		status := func() apijson.Cluster {
			return decode[apijson.Cluster](on(t, c.Nodes[alive[0]], anybody).get(base + "/cluster"))
		}
		time.Sleep(3 * time.Second)
		for _, hasMajority := range []bool{true, false} {
			before := status()
			for _, m := range before.Members {
				equal(t, m.Node+" is stale", before.Stale || m.Stale, !slices.Contains(alive, m.Node))
			}
			c.Kill(before.Leader)
			alive = slices.DeleteFunc(alive, func(node string) bool { return node == before.Leader })
			time.Sleep(5 * time.Second)
			for range 60 {
				for _, m := range status().Members {
					if m.Node == before.Leader && !m.Stale {
						t.Fatalf("the dead leader is %+v", m)
					}
				}
				time.Sleep(500 * time.Millisecond)
			}
			equal(t, "stale", status().Stale, !hasMajority)
		}
	})
}
