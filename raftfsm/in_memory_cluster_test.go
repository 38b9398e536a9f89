package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func TestClusterInMemorySendsASnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.change = func(cfg *Config) { cfg.Dir, cfg.InMemory = "", true }
		c.start("a", "b", "c")
		defer c.close()
		fill(t, c.nodes["a"], 0, 5)
		leader, away := c.nodes[c.leader()], c.other(c.leader())
		c.wires.Isolate(c.addrs[away])
		fill(t, leader, 5, 305)
		if err := leader.Snapshot(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(testlong.Size(25*time.Second, time.Minute))
		c.wires.Join(c.addrs[away])
		time.Sleep(testlong.Size(25*time.Second, time.Minute))
		if c.nodes[away].Status().SnapshotIndex == 0 {
			t.Error("the node that was away has no snapshot")
		}
		if got := jobs(t, c.nodes[away]); got != 305 {
			t.Errorf("%d jobs", got)
		}
		c.same()
	})
}
