package operation

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func statusOf(c *rig.Cluster, name string) (chronos.NodeStatus, map[string]chronos.Member) {
	st, members := c.Nodes[name].Status(), map[string]chronos.Member{}
	for _, m := range st.Members {
		members[m.Node] = m
	}
	return st, members
}

// Every node knows how the others are, what is due next, and what waits for room.
func TestClusterStatus(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		noon := rig.Epoch.Add(12 * time.Hour)
		for _, j := range []chronos.Job{
			{ID: "often", Handler: "h", Schedule: chronos.Every(time.Second)},
			{ID: "noon", Handler: "z", Schedule: chronos.At(noon)},
			{ID: "nobody", Handler: "z"},
		} {
			if _, err := c.LeaderNode().Put(t.Context(), j); err != nil {
				t.Fatal(err)
			}
		}
		var first chronos.Execution
		for i := range 2 {
			x, err := c.LeaderNode().Trigger(t.Context(), "nobody", chronos.TriggerRequest{Overlap: chronos.OverlapAllowAll})
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				first = x
			}
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(3*time.Second + 100*time.Millisecond)
		lead := c.Leader()
		for _, name := range c.Names {
			st, members := statusOf(c, name)
			if st.Leader != lead || !st.Ready || !st.Running || time.Since(st.LastContact) > time.Second {
				t.Errorf("%s: leader %s, ready %v, running %v, contact %v ago", name, st.Leader, st.Ready, st.Running, time.Since(st.LastContact))
			}
			if want := []chronos.Backlog{{Waiting: chronos.WaitingCapacity, Handler: "z", Count: 2, Nobody: true, Since: first.ReadyAt}}; !reflect.DeepEqual(st.Waiting, want) {
				t.Errorf("%s: waiting %+v", name, st.Waiting)
			}
			if wait := time.Until(st.NextDue); wait < -time.Second || wait > 2*time.Second {
				t.Errorf("%s: next due in %v", name, wait)
			}
			attempts := 0
			for _, m := range members {
				attempts += m.Attempts
				if m.Addr != "addr-"+m.Node || !m.Voter || m.Held || m.Differs || m.AppliedIndex == 0 || m.Behind > 5 || m.Delay > 1100*time.Millisecond ||
					time.Since(m.LastBeat) > 1100*time.Millisecond {
					t.Errorf("%s says of %s: %+v", name, m.Node, m)
				}
			}
			if attempts != 1 || len(members) != 3 {
				t.Errorf("%s: %d attempts on %d members", name, attempts, len(members))
			}
		}
		if err := c.LeaderNode().Delete(t.Context(), "often"); err != nil {
			t.Fatal(err)
		}
		for _, name := range c.Names {
			if err := c.Nodes[name].Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			if st, _ := statusOf(c, name); !st.NextDue.Equal(noon) {
				t.Errorf("%s: next due %v", name, st.NextDue)
			}
		}
	})
}

// A node that hears no leader is not ready, and says since when; the leader tells how
// far behind it is. One that was removed is not ready either, and one that is closed.
func TestClusterReady(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		lead := c.Leader()
		cut := c.Names[slices.IndexFunc(c.Names, func(n string) bool { return n != lead })]
		at := time.Now()
		c.Net.Isolate("addr-" + cut)
		time.Sleep(10 * time.Second)
		st, _ := statusOf(c, cut)
		if silent := time.Since(st.LastContact); st.Ready || silent < 10*time.Second || silent > 11*time.Second {
			t.Errorf("cut off: ready %v, last contact %v ago", st.Ready, silent)
		}
		_, members := statusOf(c, lead)
		if m := members[cut]; m.Behind < 8 || m.Delay < 8*time.Second || m.Delay > 11*time.Second || m.LastBeat.After(at) || !m.Expired {
			t.Errorf("the leader says %+v", m)
		}
		c.Net.Join("addr-" + cut)
		time.Sleep(5 * time.Second)
		if st, _ := statusOf(c, cut); !st.Ready {
			t.Error("it is back and not ready")
		}
		if err := c.Nodes[lead].RemoveMember(t.Context(), cut); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if st, _ := statusOf(c, cut); st.Ready {
			t.Error("it was removed and is ready")
		}
		s := c.Nodes[cut]
		_ = c.EndRun(cut)
		_ = s.Close()
		delete(c.Nodes, cut)
		if st := s.Status(); st.Ready || st.Running {
			t.Errorf("closed: ready %v, running %v", st.Ready, st.Running)
		}
	})
}

// The next instant is known without Run, after an edit, and after a restart.
func TestNextDue(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		want := func(text string) {
			t.Helper()
			next := ""
			if due := r.Status().NextDue; !due.IsZero() {
				next = rig.ClockText(due)
			}
			if next != text {
				t.Errorf("next due %q, want %q", next, text)
			}
		}
		want("")
		r.MustPut(chronos.Job{ID: "late", Schedule: chronos.At(rig.At("06:00:00"))})
		want("06:00:00")
		r.MustPut(chronos.Job{ID: "soon", Schedule: chronos.At(rig.At("03:00:00"))})
		want("03:00:00")
		r.StopFor(time.Minute)
		want("03:00:00")
		r.MustPut(chronos.Job{ID: "soon", Schedule: chronos.At(rig.At("04:00:00"))})
		want("04:00:00")
		r.Must(r.Delete(r.Ctx, "soon"))
		want("06:00:00")
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("05:00:00")
		r.MustPut(chronos.Job{ID: "now", Schedule: chronos.At(rig.At("05:00:05"))})
		want("05:00:05")
		r.AdvanceTo("05:00:06")
		want("06:00:00")
		r.AdvanceTo("06:00:01")
		want("")
		r.Stop()
		want("")
		r.Open()
	})
}
