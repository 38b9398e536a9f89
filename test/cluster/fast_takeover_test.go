package cluster

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// withFastTakeover runs a test with three nodes that have the option, or not.
func withFastTakeover(t *testing.T, fast bool, test func(t *testing.T, c *rig.Cluster)) {
	t.Helper()
	names := []string{"a", "b", "c"}
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, names...)
		c.Change = func(o *chronos.Options) { o.Cluster.FastTakeover = fast }
		return c
	}, test)
}

// alone is a job that runs on one node at a time.
func alone() chronos.Job {
	return chronos.Job{ID: "alone", Handler: "h", Schedule: chronos.Every(500 * time.Millisecond), Retry: chronos.Retry{MaxAttempts: 3}}
}

// runsOn waits until the job has just started, and returns the node.
func runsOn(c *rig.Cluster) string {
	for n := len(c.Starts()); ; time.Sleep(time.Millisecond) {
		if s := c.Starts(); len(s) > n {
			return s[len(s)-1].Node
		}
	}
}

// gapAfter does something to the node that runs the job, and returns how long after it the job
// started again elsewhere.
func gapAfter(c *rig.Cluster, fault func(node string)) time.Duration {
	node := runsOn(c)
	began := time.Now()
	fault(node)
	time.Sleep(10 * time.Second)
	for _, s := range c.Starts() {
		if s.At.After(began) && s.Node != node {
			return s.At.Sub(began)
		}
	}
	c.T.Fatal("the job never started again")
	return 0
}

func TestFastTakeover(t *testing.T) {
	t.Parallel()
	for _, fast := range []bool{true, false} {
		withFastTakeover(t, fast, func(t *testing.T, c *rig.Cluster) {
			c.MustPut(alone())
			time.Sleep(3 * time.Second)
			gap := gapAfter(c, func(node string) { go c.KillProcess(node) })
			if fast && gap >= 2*time.Second || !fast && gap < 4*time.Second {
				t.Errorf("fast takeover %v: the job ran again %v after its node had died", fast, gap)
			}
		})
	}
}

// A node that answers nothing may still run its jobs. Only its lease decides.
func TestFastTakeoverOfSilentNode(t *testing.T) {
	withFastTakeover(t, true, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(alone())
		time.Sleep(3 * time.Second)
		gap := gapAfter(c, func(node string) { c.Net.Isolate("addr-" + node) })
		if gap < 4*time.Second {
			t.Errorf("the job ran again after %v, within the lease", gap)
		}
		if most := c.MostAtOnce("alone"); most > 1 {
			t.Errorf("%d ran at once", most)
		}
	})
}

// Close and a drain refuse no connection while a handler runs.
func TestFastTakeoverWhileStopping(t *testing.T) {
	t.Parallel()
	withFastTakeover(t, true, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(alone())
		time.Sleep(3 * time.Second)
		for range 3 {
			node := runsOn(c)
			c.Close(node)
			time.Sleep(3 * time.Second)
			c.Open(node)
			c.Run(node, "h")
			time.Sleep(3 * time.Second)
		}
		if most := c.MostAtOnce("alone"); most > 1 {
			t.Errorf("%d ran at once", most)
		}
	})
}
