package chronos_test

import (
	"context"
	"errors"
	"slices"
	"strings"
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

// TestClusterRejectedFire: a job whose fires cannot be carried out, because a key would be too long, is
// named in the leader's status, with the reason. Other jobs go on, and calls for it say ErrRejected.
func TestClusterRejectedFire(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		long := strings.Repeat("x", 4_060) // no call takes such an ID
		c.MustPut(chronos.Job{ID: "other", Handler: "h", Schedule: chronos.Every(time.Second)})
		lead := c.LeaderNode()
		if err := chronos.PutUnchecked(t.Context(), lead, long, "nobody has it"); err != nil {
			t.Fatal(err)
		}
		if err := chronos.TriggerUnchecked(t.Context(), lead, long); !errors.Is(err, chronos.ErrRejected) || !strings.Contains(err.Error(), "at most") {
			t.Errorf("a trigger: %.300v", err)
		}
		time.Sleep(5 * time.Second)
		st := lead.Status()
		if why := st.Trouble[long]; st.Err != nil || len(st.Trouble) != 1 || !strings.Contains(why, "at most") {
			t.Errorf("%v, in trouble: %.300v", st.Err, st.Trouble)
		}
		if n := len(c.Starts()); n < 4 {
			t.Errorf("the other job ran %d times in 5 s", n)
		}
		if err := lead.Delete(t.Context(), "other"); err != nil {
			t.Error(err)
		}
	})
}
