package operation

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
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

// A leader of this release would not refuse the raise. It is elected here, because only it has the newest entries.
func TestNewLeaderWaitsUntilTheOldMemberHasRestarted(t *testing.T) {
	t.Parallel()
	withOldCluster(t, func(t *testing.T, c *rig.Cluster) {
		c.Close("b")
		c.MustPut(chronos.Job{ID: "newest", Handler: "h"})
		c.CloseAll()
		var opening sync.WaitGroup
		start := func(o chronos.Options, want func(*chronos.Scheduler, error)) {
			opening.Go(func() { want(rig.New(t, o)) })
		}
		old := c.Options("b")
		old.Cluster.JoinTimeout = 10 * time.Second
		testhook.Of(&old).Raft = func(cfg *raftfsm.Config) { cfg.MaxLevel = 8 }
		began := time.Now()
		start(old, func(s *chronos.Scheduler, err error) {
			if !errors.Is(err, chronos.ErrNoLeader) {
				t.Errorf("the old member: %v", err)
			}
			c.Open("b")
		})
		start(c.Options("a"), func(s *chronos.Scheduler, err error) {
			if err != nil {
				t.Error(err)
				return
			}
			if waited := time.Since(began); waited < old.Cluster.JoinTimeout {
				t.Errorf("the level has risen after %v, while the old member ran", waited)
			}
			time.Sleep(5 * time.Second) // the other needs it to open
			must(t, s.Close())
		})
		opening.Wait()
		wantLevel(t, c.Nodes["b"], raftfsm.Level9, "after its restart")
	})
}
