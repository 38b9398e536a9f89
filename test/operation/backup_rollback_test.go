package operation

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// A service without volumes goes back to the previous release through its backups. In these tests, that release
// runs on the node "old".

// deployOnce runs a node with a new directory, which adds a job and stops. It must have a feature level.
func deployOnce(t *testing.T, s *shelf, node string, level uint32, when string) {
	t.Helper()
	o := backedUpTo(s, &logbook{})
	o.Node = node
	r := &rig.Node{T: t, Ctx: t.Context(), Opts: o}
	r.Open()
	wantLevel(t, r.Scheduler, level, when)
	if level == rig.NextLevel {
		_ = r.Close() // this build cannot read its last backup back
		return
	}
	r.MustPut(chronos.Job{ID: fmt.Sprint("job-", time.Now().UnixNano())})
	r.Stop()
}

func TestRollbackPeriodContinuesThroughRestores(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new", "local", "a", "b", "c")
	synctest.Test(t, func(t *testing.T) {
		s := newShelf()
		deploy := func(node string, days int, level uint32) {
			t.Helper()
			for day := range days {
				deployOnce(t, s, node, level, fmt.Sprint("on day ", day))
				time.Sleep(25 * time.Hour)
			}
		}
		deploy("old", 1, raftfsm.Level)
		time.Sleep(10 * 24 * time.Hour) // which do not count
		deploy("new", 3, raftfsm.Level)
		deploy("old", 1, raftfsm.Level) // the period begins again after a rollback
		deploy("new", 7, raftfsm.Level)
		deploy("new", 1, rig.NextLevel)
	})
}

func TestNewServiceHasTheNewestLevel(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new", "a", "b", "c")
	synctest.Test(t, func(t *testing.T) {
		s := newShelf()
		deployOnce(t, s, "new", rig.NextLevel, "with an empty store")
		c := rig.NewCluster(t, "a", "b", "c")
		empty := newShelf()
		c.Change = func(o *chronos.Options) {
			o.Backups = &chronos.Backups{Store: empty, Restore: &carryOn, ReadOnly: true}
		}
		c.Open(c.Names...)
		defer c.CloseAll()
		for _, node := range c.Nodes {
			wantLevel(t, node, rig.NextLevel, "in a cluster with an empty store")
		}
	})
}

// A restored directory keeps its period when it is opened again.
func TestRestoredDirectoryIsAnUpgradedOne(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new", "local", "a", "b", "c")
	synctest.Test(t, func(t *testing.T) {
		s, log := newShelf(), &rig.SafeBuffer{}
		deployOnce(t, s, "old", raftfsm.Level, "before the upgrade")
		deployOnce(t, s, "new", raftfsm.Level, "after it")
		time.Sleep(5 * 24 * time.Hour)
		r := &rig.Node{T: t, Ctx: t.Context(), Opts: backedUpTo(s, &logbook{})}
		r.Opts.InMemory, r.Opts.Dir, r.Opts.Logger = false, t.TempDir(), slog.New(slog.NewTextHandler(log, nil))
		r.Open()
		wantCount(t, "lines about the two days that are left", strings.Count(log.String(), fmt.Sprintf(`until it is in use" level=%d duration=4`, rig.NextLevel)), 1)
		r.StopFor(47 * time.Hour)
		wantLevel(t, r.Scheduler, raftfsm.Level, "an hour before the end")
		r.StopFor(2 * time.Hour)
		wantLevel(t, r.Scheduler, rig.NextLevel, "an hour after it")
		r.Stop()
	})
}

// Without Backups.Restore, a directory is new whatever it restores later. An upgraded one is never new.
func TestOnlyARestoreAtTheStartKeepsTheLevel(t *testing.T) {
	t.Parallel()
	next := rig.PlayNext(t)
	rig.OnDisk(t, chronos.Options{Node: "local", Backups: &chronos.Backups{Store: newShelf(), Restore: &carryOn}}, func(r *rig.Node) {
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		next.Install("local")
		r.StopFor(0)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "in an upgraded directory without jobs")
		other := beside(r, chronos.Options{InMemory: true, Backups: &chronos.Backups{Store: newShelf()}})
		other.Must(other.Restore(r.Ctx, &file))
		wantLevel(r.T, other.Scheduler, rig.NextLevel, "after a call of Restore")
		other.Stop()
	})
}

// Any node may restore, and any may lead afterwards.
func TestRollbackPeriodContinuesInARestoredCluster(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new", "local", "a", "b", "c")
	shortWeek(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShelf()
		deployOnce(t, s, "old", raftfsm.Level, "before the upgrade")
		deployOnce(t, s, "new", raftfsm.Level, "after it")
		upgraded := time.Now()
		time.Sleep(45 * time.Second)
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Backups = &chronos.Backups{Store: s, Restore: &carryOn} }
		c.Open(c.Names...)
		defer c.CloseAll()
		time.Sleep(time.Until(upgraded.Add(55 * time.Second)))
		wantLevel(t, c.LeaderNode(), raftfsm.Level, "after 55 s")
		c.Close(c.Leader())
		time.Sleep(time.Until(upgraded.Add(65 * time.Second)))
		wantLevel(t, c.LeaderNode(), rig.NextLevel, "after 65 s")
	})
}

// A new cluster with a member at a lower feature level keeps that level for the rollback period.
func TestEmptyStoreOfAMixedCluster(t *testing.T) {
	t.Parallel()
	next := rig.PlayNext(t)
	next.Install("a", "b")
	synctest.Test(t, func(t *testing.T) {
		c, s := rig.NewCluster(t, "a", "b", "c"), newShelf()
		c.Change = func(o *chronos.Options) { o.Backups = &chronos.Backups{Store: s, Restore: &carryOn} }
		c.Open(c.Names...)
		defer c.CloseAll()
		c.MustPut(chronos.Job{ID: "job", Handler: "h"})
		c.Close("c")
		c.Close("b")
		next.Install("c")
		c.Open("b", "c")
		time.Sleep(5 * time.Second)
		wantLevel(t, c.LeaderNode(), raftfsm.Level, "after the upgrade")
	})
}
