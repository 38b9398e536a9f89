package chronos_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A node whose state was changed beside the log stops within a few beats, and says
// why; the others go on, and lose nothing. Opened again it joins anew, and runs.
func TestClusterDivergedNode(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(3*time.Second + 500*time.Millisecond)
		lead := c.Leader()
		odd := c.Names[slices.IndexFunc(c.Names, func(n string) bool { return n != lead })]
		synctest.Wait()
		if err := chronos.Corrupt(c.Nodes[odd]); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
		st := c.Nodes[odd].Status()
		if !errors.Is(st.Err, chronos.ErrDiverged) || !errors.Is(st.Err, chronos.ErrStopped) || st.Ready {
			t.Errorf("after some beats: ready %v, %v", st.Ready, st.Err)
		}
		if err := c.EndRun(odd); !errors.Is(err, chronos.ErrDiverged) {
			t.Errorf("Run returned %v", err)
		}
		for _, m := range c.Nodes[lead].Status().Members {
			if m.Differs != (m.Node == odd) {
				t.Errorf("the leader says %+v", m)
			}
		}
		if err := c.Nodes[odd].Close(); err != nil {
			t.Fatal(err)
		}
		delete(c.Nodes, odd)
		c.Open(odd)
		c.Run(odd, "h")
		time.Sleep(10 * time.Second)
		for _, m := range c.Nodes[lead].Status().Members {
			if m.Differs || m.Removed || !m.Voter || m.Behind > 2 {
				t.Errorf("when it was back: %+v", m)
			}
		}
		c.WantComplete(odd, "job", begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
		if c.MostAtOnce("job") > 1 {
			t.Errorf("%d live attempts", c.MostAtOnce("job"))
		}
	})
}
