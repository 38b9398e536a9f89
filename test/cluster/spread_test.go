package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// Three voters and five workers share the work equally, within a tenth; a job
// whose handler only some of them have is shared by those.
func TestClusterSpread(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open("a", "b", "c")
		defer c.CloseAll()
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		workers := []string{"v", "w", "x", "y", "z"}
		c.Names = append(c.Names, workers...)
		for _, name := range workers {
			c.Workers[name] = true
		}
		c.Open(workers...)
		for _, name := range workers {
			c.Run(name, "h", "own")
		}
		for _, m := range c.Nodes["z"].Status().Members {
			if m.Voter == c.Workers[m.Node] {
				t.Errorf("%s votes: %v", m.Node, m.Voter)
			}
		}
		var jobs []chronos.Job
		for i := range 40 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("h-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)})
		}
		share(c, jobs, c.Names)
		for i := range jobs {
			jobs[i].Handler = "own"
		}
		share(c, jobs, workers)
	})
}

// share puts jobs, lets them run for a while, and checks that the nodes have
// equal shares, and nobody else any.
func share(c *rig.Cluster, jobs []chronos.Job, nodes []string) {
	c.T.Helper()
	if _, err := c.LeaderNode().PutAll(c.T.Context(), jobs); err != nil {
		c.T.Fatal(err)
	}
	begin := time.Now().Truncate(time.Second).Add(2 * time.Second) // of what was due before, some may still start
	seconds := testlong.Size(4, 15)
	time.Sleep(time.Until(begin) + time.Duration(seconds)*time.Second - 500*time.Millisecond)
	total, byNode := 0, map[string]int{}
	for _, s := range c.Starts() {
		if !s.Due.Before(begin) {
			byNode[s.Node]++
			total++
		}
	}
	if total != seconds*len(jobs) || len(byNode) != len(nodes) {
		c.T.Errorf("%d starts of %d, on %d nodes: %v", total, seconds*len(jobs), len(byNode), byNode)
	}
	for _, n := range nodes {
		if fair := float64(total) / float64(len(nodes)); float64(byNode[n]) < 0.9*fair || float64(byNode[n]) > 1.1*fair {
			c.T.Errorf("%s ran %d of %d: %v", n, byNode[n], total, byNode)
		}
	}
	c.T.Logf("%v", byNode)
}
