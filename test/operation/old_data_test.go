package operation

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// The directories that real commits have written are in test/system.

func TestNewRaisesOldDataAtOnce(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	upgrade := rig.StoreOldFormat(t, 8)
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		wantLevel(t, r.Scheduler, 8, "before the upgrade")
		upgrade()
		for range 2 {
			r.StopFor(0)
			wantLevel(t, r.Scheduler, raftfsm.Level9, "when New returns")
		}
		r.MustGet("job")
		wantCount(t, "lines about the raise", strings.Count(log.String(), "raised the feature level"), 1)
	})
}

// Only the level that a node cannot do without comes at once.
func TestOldDataKeepsTheWayBackToTheLastRelease(t *testing.T) {
	t.Parallel()
	upgrade, next := rig.StoreOldFormat(t, 8), rig.PlayNext(t)
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		upgrade()
		next.Install("one")
		r.StopFor(0)
		wantLevel(t, r.Scheduler, raftfsm.Level9, "after the upgrade")
	})
}

// withOldCluster runs a test on three running nodes of format 8. Those that it opens afterwards run this release.
func withOldCluster(t *testing.T, test func(t *testing.T, c *rig.Cluster)) {
	t.Helper()
	upgrade := rig.StoreOldFormat(t, 8)
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open(c.Names...)
		defer c.CloseAll()
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		c.MustPut(anyJob)
		upgrade()
		test(t, c)
	})
}

func TestOldClusterStartsWithoutADeadMember(t *testing.T) {
	t.Parallel()
	withOldCluster(t, func(t *testing.T, c *rig.Cluster) {
		c.CloseAll()
		c.Open("a", "b")
		wantLevel(t, c.Nodes["a"], raftfsm.Level9, "with a majority")
		c.Open("c")
		wantLevel(t, c.Nodes["c"], raftfsm.Level9, "on the last node")
	})
}

// The raise would stop the other members, and end their way back.
func TestNewNodeLeavesARunningOldClusterAlone(t *testing.T) {
	t.Parallel()
	withOldCluster(t, func(t *testing.T, c *rig.Cluster) {
		name := c.Follower()
		c.Close(name)
		o := c.Options(name)
		o.Cluster.JoinTimeout = 20 * time.Second
		_, err := rig.New(t, o)
		if !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "stop all nodes, and start them with this release") {
			t.Fatalf("New: %v", err)
		}
		for _, s := range c.Nodes {
			wantLevel(t, s, 8, "after the refusal")
			if _, err := s.Trigger(t.Context(), anyJob.ID, chronos.TriggerRequest{}); err != nil {
				t.Error(err)
			}
		}
	})
}
