package operation

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// A rolling upgrade: the cluster goes on while its nodes are restarted with a
// newer program one by one, and uses what is new when the last of them knows it.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		next := rig.PlayNext(t)
		c := rig.NewCluster(t, "a", "b", "c")
		c.Labels = map[string]map[string]string{"b": {"zone": "x"}}
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		c.MustPut(chronos.Job{ID: "plain", Handler: "h", Schedule: chronos.Every(time.Second)})
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		zoned := chronos.Job{ID: "zoned", Handler: "h", Schedule: chronos.Every(time.Second), Placement: chronos.Placement{Labels: map[string]string{"zone": "x"}}}
		for _, n := range c.Names {
			next.Require("Job.Future")
			_, err := c.LeaderNode().Put(t.Context(), zoned)
			rig.WantField(t, err, "Job.Future")
			if _, err = c.LeaderNode().PutAll(t.Context(), []chronos.Job{zoned}); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("PutAll before the upgrade: %v", err)
			}
			next.Require("")
			if at := c.LeaderNode().Status().Level; at != int(raftfsm.Level) {
				t.Errorf("level %d before %s is upgraded", at, n)
			}
			c.Close(n)
			next.Install(n)
			c.Open(n)
			c.Run(n, "h")
		}
		next.Require("Job.Future")
		c.MustPut(zoned)
		time.Sleep(5 * time.Second)
		for _, n := range c.Names {
			st := c.Nodes[n].Status()
			if st.Level != int(rig.NextLevel) {
				t.Errorf("level %d on %s after the upgrade", st.Level, n)
			}
			for _, m := range st.Members {
				if m.Level != int(rig.NextLevel) {
					t.Errorf("%s says that it knows level %d", m.Node, m.Level)
				}
			}
		}
		if n := c.StartsByNode("zoned"); n["b"] < 4 || len(n) != 1 {
			t.Errorf("zoned ran on %v", n)
		}
		c.WantComplete("a", "plain", begin, time.Now().Add(-time.Second).Truncate(time.Second))
		if c.MostAtOnce("plain") > 1 {
			t.Errorf("plain ran %d times at once", c.MostAtOnce("plain"))
		}
		c.CloseAll()
	})
}

// A program that is older than what the cluster has come to use is refused, with
// the way out: with its directory, and as a new node.
func TestOlderProgramIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := rig.PlayNext(t)
		next.Install("a", "b", "c")
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		c.MustPut(chronos.Job{ID: "keyed", Handler: "h", Schedule: chronos.Every(time.Second), Concurrency: chronos.Concurrency{Key: "k"}})
		c.Workers["old"] = true
		c.Names = append(c.Names, "old")
		refused(t, c.Options("old"))
		c.Close("c")
		next.RollBack("c")
		refused(t, c.Options("c"))
		time.Sleep(5 * time.Second)
		if c.LeaderNode().Status().Err != nil {
			t.Error(c.LeaderNode().Status().Err)
		}
		c.CloseAll()
	})
}

func refused(t *testing.T, o chronos.Options) {
	t.Helper()
	o.Cluster.JoinTimeout = 20 * time.Second
	s, err := rig.New(t, o)
	if err == nil {
		_ = s.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("an older program on %s: %v", o.Node, err)
	}
}

// On one node, too, the level does not fall.
func TestOlderProgramIsRefusedOnOneNode(t *testing.T) {
	next := rig.PlayNext(t)
	next.Install("one")
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		r.Stop()
		next.RollBack("one")
		if _, err := rig.New(t, r.Opts); err == nil || !strings.Contains(err.Error(), "upgrade") {
			r.T.Errorf("an older program: %v", err)
		}
	})
}
