package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Each due instant runs once in the whole cluster, and the work is spread.
func TestClusterRunsOnce(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		var jobs []chronos.Job
		for i := range 12 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)})
		}
		if _, err := c.Nodes["b"].PutAll(t.Context(), jobs); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes["b"].Get(t.Context(), "job-7"); err != nil {
			t.Errorf("b does not see its own write: %v", err)
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(30*time.Second + 500*time.Millisecond)
		seen, byNode := map[string]int{}, map[string]int{}
		for _, s := range c.Starts() {
			seen[fmt.Sprint(s.Job, s.Due)]++
			byNode[s.Node]++
			if late := s.At.Sub(s.Due); late < 0 || late > 20*time.Millisecond {
				t.Errorf("%s due %v began %v late on %s", s.Job, s.Due, late, s.Node)
			}
		}
		for k, n := range seen {
			if n != 1 {
				t.Errorf("%s ran %d times", k, n)
			}
		}
		for _, j := range jobs {
			c.WantComplete("a", j.ID, begin, begin.Add(29*time.Second))
			if c.MostAtOnce(j.ID) > 1 {
				t.Errorf("%s ran %d times at once", j.ID, c.MostAtOnce(j.ID))
			}
		}
		total := len(c.Starts())
		for _, n := range c.Names {
			if share := byNode[n] * 1000 / total; share < 300 || share > 367 {
				t.Errorf("%s ran %d of %d", n, byNode[n], total)
			}
		}
	})
}

// Planning begins as soon as somebody runs, whenever the leader last looked.
func TestClusterPlansAtOnce(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	for _, after := range []time.Duration{0, 70 * time.Millisecond, 140 * time.Millisecond, 210 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := rig.NewCluster(t, "a", "b", "c")
			c.Open("a", "b", "c")
			if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: "j", Handler: "h", Schedule: chronos.Every(10 * time.Millisecond)}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3*time.Second + after)
			ran := time.Now()
			c.Run("b", "h")
			time.Sleep(time.Second)
			if starts := c.Starts(); len(starts) == 0 || starts[0].At.Sub(ran) > 50*time.Millisecond {
				t.Errorf("after %v: %d starts; the first should have come within 50 ms: %v", after, len(starts), starts[:min(len(starts), 1)])
			}
			c.CloseAll()
		})
	}
}

// A node without the handler gets none of it; one that nobody has waits.
func TestClusterHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open("a", "b", "c")
		c.Run("a", "x")
		c.Run("b", "x", "y")
		c.Run("c")
		for id, h := range map[string]string{"x": "x", "x2": "x", "x3": "x", "y": "y", "z": "z"} {
			if _, err := c.Nodes["c"].Put(t.Context(), chronos.Job{ID: id, Handler: h, Schedule: chronos.Every(time.Second)}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		byNode := map[string]int{}
		for _, s := range c.Starts() {
			byNode[s.Job[:1]+" on "+s.Node]++
		}
		if byNode["x on c"]+byNode["y on a"]+byNode["y on c"] > 0 || byNode["x on a"] == 0 || byNode["x on b"] == 0 || byNode["y on b"] < 9 {
			t.Errorf("%v", byNode)
		}
		waits := 0
		for _, x := range c.Ledger("c", "z") {
			if x.Waiting == chronos.WaitingCapacity {
				waits++
			}
		}
		if waits != 1 {
			t.Errorf("%d executions wait for a handler that nobody has", waits)
		}
		c.CloseAll()
	})
}

// The leader is cut off while it runs jobs: it gives them up before anybody else
// may have them, the others go on within the lease, no instant is lost, and no
// exclusive job has two live attempts. When it is back it takes part again.
func TestClusterLeaderCutOff(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for i := range 6 {
			if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(5 * time.Second)
		old := c.Leader()
		cut := time.Now()
		c.Net.Isolate("addr-" + old)
		time.Sleep(20 * time.Second)
		c.Net.Join("addr-" + old)
		time.Sleep(10 * time.Second)
		if st := c.Nodes[old].Status(); !st.Ready || st.Leader == "" {
			t.Errorf("after healing: %+v", st)
		}
		late, again := 0, false
		for _, s := range c.Starts() {
			if s.Node == old && s.At.After(cut.Add(4*time.Second)) && s.At.Before(cut.Add(20*time.Second)) {
				late++
			}
			again = again || s.Node == old && s.At.After(cut.Add(22*time.Second))
		}
		if late > 0 {
			t.Errorf("the node that was cut off began %d attempts after its lease", late)
		}
		if !again {
			t.Error("it takes no part again")
		}
		for i := range 6 {
			job := fmt.Sprintf("job-%d", i)
			c.WantComplete(c.Leader(), job, begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
			if c.MostAtOnce(job) > 1 {
				t.Errorf("%s had %d live attempts", job, c.MostAtOnce(job))
			}
		}
		first := time.Time{}
		for _, s := range c.Starts() {
			if s.Node != old && s.At.After(cut) && (first.IsZero() || s.At.Before(first)) {
				first = s.At
			}
		}
		t.Logf("first start elsewhere %v after the cut", first.Sub(cut))
	})
}

// A planned stop hands leadership over and loses no punctuality.
func TestClusterPlannedStop(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(3*time.Second + 400*time.Millisecond)
		c.Close(c.Leader())
		time.Sleep(10 * time.Second)
		c.WantComplete(c.Leader(), "job", begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
		for _, s := range c.Starts() {
			if late := s.At.Sub(s.Due); late > 100*time.Millisecond {
				t.Errorf("due %v began %v late", s.Due.Sub(begin), late)
			}
		}
	})
}

// A worker takes its share without a vote; a member that is removed runs nothing
// any more, and what it ran is resolved.
func TestClusterWorkerAndRemoval(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for i := range 8 {
			if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		c.Workers["w"] = true
		c.Names = append(c.Names, "w")
		c.Open("w")
		c.Run("w", "h")
		time.Sleep(10 * time.Second)
		members := c.Nodes["w"].Status().Members
		if len(members) != 4 || members[3].Node != "w" || members[3].Voter || !members[0].Voter {
			t.Errorf("members %+v", members)
		}
		gone := "b"
		if c.Leader() == gone {
			gone = "c"
		}
		if err := c.Nodes["w"].RemoveMember(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		removed := time.Now()
		if err := c.Nodes["w"].RemoveMember(t.Context(), "nobody"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("removal of nobody: %v", err)
		}
		time.Sleep(15 * time.Second)
		byNode, late := map[string]int{}, 0
		for _, s := range c.Starts() {
			byNode[s.Node]++
			if s.Node == gone && s.At.After(removed.Add(5*time.Second)) {
				late++
			}
		}
		if byNode["w"] < 30 || late > 0 {
			t.Errorf("starts by node %v, %d on the removed one after its lease", byNode, late)
		}
		for i := range 8 {
			job := fmt.Sprintf("job-%d", i)
			c.WantComplete("w", job, begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
			if c.MostAtOnce(job) > 1 {
				t.Errorf("%s had %d live attempts", job, c.MostAtOnce(job))
			}
		}
	})
}

// A directory of another cluster is refused, and so is that of a node that was
// removed, whether or not it was told before it stopped. One that runs stops by
// itself. With an empty directory it joins again.
func TestClusterRefusesDirectories(t *testing.T) {
	t.Parallel()
	for _, told := range []bool{true, false} {
		t.Run(fmt.Sprintf("told=%v", told), func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				gone := "b"
				if c.Leader() == gone {
					gone = "c"
				}
				if !told {
					c.Kill(gone)
				}
				if err := c.LeaderNode().RemoveMember(t.Context(), gone); err != nil {
					t.Fatal(err)
				}
				time.Sleep(30 * time.Second) // the leader tries to tell it for some
				if told {
					if st := c.Nodes[gone].Status(); !errors.Is(st.Err, chronos.ErrStopped) || st.Ready {
						t.Errorf("it was removed, and is %+v", st)
					}
					c.Kill(gone)
				}
				begun := time.Now()
				if _, err := rig.New(t, c.Options(gone)); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "empty directory") {
					t.Errorf("removed: %v", err)
				}
				if d := time.Since(begun); d > 30*time.Second {
					t.Errorf("it took New %v to say so", d)
				}
				o := c.Options(gone)
				o.Cluster.ID = "another"
				if _, err := rig.New(t, o); !errors.Is(err, chronos.ErrConflict) {
					t.Errorf("of another cluster: %v", err)
				}
				if err := os.RemoveAll(filepath.Join(c.Dir, gone)); err != nil {
					t.Fatal(err)
				}
				c.Open(gone)
				c.Run(gone, "h")
			})
		})
	}
}

// Options that cannot work are refused, by field.
func TestClusterOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b")
		for field, change := range map[string]func(*chronos.Options){
			"Options.Node":              func(o *chronos.Options) { o.Node = "" },
			"Options.TrustView":         func(o *chronos.Options) { o.TrustView = true },
			"Options.Cluster.ID":        func(o *chronos.Options) { o.Cluster.ID = "" },
			"Options.Cluster.Listener":  func(o *chronos.Options) { o.Cluster.Listener = nil },
			"Options.Cluster.Peers":     func(o *chronos.Options) { o.Node = "x" },
			"Options.Cluster.Heartbeat": func(o *chronos.Options) { o.Cluster.Heartbeat = time.Millisecond },
			"Options.Cluster.Lease":     func(o *chronos.Options) { o.Cluster.Lease = time.Second },
			"Options.Cluster.RemoveDeadAfter": func(o *chronos.Options) {
				o.Cluster.Lease, o.Cluster.RemoveDeadAfter = time.Minute, 90*time.Second
			},
			"Options.Cluster.JoinTimeout": func(o *chronos.Options) { o.Cluster.JoinTimeout = -1 },
		} {
			o := c.Options("a")
			change(&o)
			_, err := rig.New(t, o)
			rig.WantField(t, err, field)
		}
		o := c.Options("a")
		o.Cluster.JoinTimeout = 3 * time.Second
		if _, err := rig.New(t, o); !errors.Is(err, chronos.ErrNoLeader) {
			t.Errorf("alone: %v", err)
		}
	})
}

// A call that decides by what its node knows of a job sees what was put on another
// node a moment ago, also where that has not heard of it yet.
func TestClusterCallsElsewhere(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		leader := c.Leader()
		far := "a"
		if leader == far {
			far = "b"
		}
		c.Net.Delay("addr-"+leader, "addr-"+far, 50*time.Millisecond)
		job := chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}
		if _, err := c.Nodes[leader].Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		if err := c.Nodes[far].Resume(t.Context(), "job"); err != nil {
			t.Errorf("Resume: %v", err)
		}
		job.Payload = []byte("2")
		if _, err := c.Nodes[leader].Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes[far].Rollback(t.Context(), "job", 1); err != nil {
			t.Errorf("Rollback: %v", err)
		}
		job.Schedule = chronos.Every(2 * time.Second)
		if _, err := c.Nodes[leader].Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		to := time.Now()
		if n, err := c.Nodes[far].Backfill(t.Context(), "job", chronos.BackfillRequest{From: to.Add(-10*time.Second + 1), To: to}); err != nil || n != 5 {
			t.Errorf("Backfill made %d: %v", n, err)
		}
	})
}
