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
		upgrade := rig.PlayOlder(t, raftfsm.LevelFirst, "a", "b", "c")
		c := rig.NewCluster(t, "a", "b", "c")
		c.Labels = map[string]map[string]string{"b": {"zone": "x"}}
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		c.MustPut(chronos.Job{ID: "plain", Handler: "h", Schedule: chronos.Every(time.Second)})
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		keyed := chronos.Job{ID: "keyed", Handler: "h", Schedule: chronos.Every(time.Second), Concurrency: chronos.Concurrency{Key: "k"}}
		zoned := chronos.Job{ID: "zoned", Handler: "h", Schedule: chronos.Every(time.Second), Placement: chronos.Placement{Labels: map[string]string{"zone": "x"}}}
		limited := chronos.Job{ID: "limited", Handler: "h", Schedule: chronos.Every(time.Second), SucceedWithin: time.Minute}
		for _, n := range c.Names {
			_, err := c.LeaderNode().Put(t.Context(), keyed)
			rig.WantField(t, err, "Job.Concurrency")
			if _, err = c.LeaderNode().PutAll(t.Context(), []chronos.Job{zoned}); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("PutAll before the upgrade: %v", err)
			}
			_, err = c.LeaderNode().Put(t.Context(), limited)
			rig.WantField(t, err, "Job.SucceedWithin")
			if at := c.LeaderNode().Status().Level; at != int(raftfsm.LevelFirst) {
				t.Errorf("level %d before %s is upgraded", at, n)
			}
			c.Close(n)
			upgrade(n)
			c.Open(n)
			c.Run(n, "h")
		}
		c.MustPut(keyed, zoned, limited)
		time.Sleep(5 * time.Second)
		for _, n := range c.Names {
			st := c.Nodes[n].Status()
			if st.Level != int(raftfsm.Level2) { // which these jobs need
				t.Errorf("level %d on %s after the upgrade", st.Level, n)
			}
			for _, m := range st.Members {
				if m.Level != int(raftfsm.Level) {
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
		rig.PlayOlder(t, raftfsm.LevelFirst, "old")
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
		rig.PlayOlder(t, raftfsm.LevelFirst, "c")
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
	if err == nil || !strings.Contains(err.Error(), "upgrade it") {
		t.Errorf("an older program on %s: %v", o.Node, err)
	}
}

// On one node the level rises with the program, and does not fall.
func TestLevelOfOneNode(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "k", Concurrency: chronos.Concurrency{Key: "k"}})
		r.Stop()
		upgrade := rig.PlayOlder(r.T, raftfsm.LevelFirst, "one")
		if _, err := rig.New(t, r.Opts); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "upgrade it") {
			r.T.Errorf("an older program: %v", err)
		}
		upgrade("one")
		r.Open()
		if j := r.MustGet("k"); j.Concurrency.Key != "k" || j.Concurrency.Limit != 1 {
			r.T.Errorf("job %+v", j)
		}
	})
}
