package cluster

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// slowOnce is a store in which one upload takes eight seconds.
type slowOnce struct {
	backup.Store
	armed, began atomic.Bool
}

func (s *slowOnce) Put(ctx context.Context, name string, r io.Reader) error {
	if strings.HasSuffix(name, ".backup") && s.armed.CompareAndSwap(true, false) {
		s.began.Store(true)
		select {
		case <-time.After(8 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.Store.Put(ctx, name, r)
}

// The old container restarts while the orphan uploads, and the deployment goes on.
func TestOrphanThatHasRecoveredDoesNotGiveWay(t *testing.T) {
	t.Parallel()
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		slow := &slowOnce{Store: p.store}
		p.store = slow
		p.deploy("new")
		in := p.instances["new"]
		in.mayRefuse.Store(true)
		p.instances["old"].endLoad()
		time.Sleep(time.Second)
		slow.armed.Store(true)
		p.kill("old")
		p.await("the orphan's upload", 20*time.Second, slow.began.Load)
		p.deploy("old")
		p.await("new to be ready", 7*time.Second, func() bool { return passes(in.probes.Ready) })
		p.stop("old")
		time.Sleep(10 * time.Second)
		p.stop("new")
		p.deploy("next")
		p.wantOrders("next")
	})
}

// The lock of another scheduler is no backup of the orphan's state.
func TestOrphanSavesItsStateAfterAnotherHasHadTheLock(t *testing.T) {
	t.Parallel()
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.deploy("new")
		in := p.instances["new"]
		in.endLoad()
		p.instances["old"].endLoad()
		time.Sleep(time.Second)
		in.storeIsDown.Store(true)
		p.kill("old")
		time.Sleep(12 * time.Second)
		other, err := rig.New(t, chronos.Options{InMemory: true, Logger: rig.Quiet, Backups: &chronos.Backups{Store: p.store, Restore: &chronos.RestoreOptions{}}})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(12 * time.Second)
		if err := other.Close(); err != nil {
			t.Fatal(err)
		}
		in.storeIsDown.Store(false)
		p.await("the orphan's stop", 20*time.Second, func() bool { return !passes(in.probes.Live) })
		rig.WantError(t, p.EndRun("new"), chronos.ErrStopped)
		p.Stop("new")
		p.deploy("new")
		p.wantOrders("new")
	})
}

// A directory that has given way, and has then got jobs without a cluster, keeps them.
func TestDirectoryIsUsedAfterItHasGivenWay(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Open("a")
		f.Stop("a")
		alone := &rig.Node{T: t, Ctx: t.Context(), Opts: chronos.Options{Dir: filepath.Join(f.Dir, "a"), Node: "a"}}
		alone.Open()
		alone.MustPut(eachSecond)
		alone.Stop()
		f.Open("a")
		if _, err := f.Nodes["a"].Get(t.Context(), eachSecond.ID); err != nil {
			t.Error(err)
		}
	})
}

// A node that has joined has restored nothing, but has not begun empty either.
func TestHandoversKeepTheWayBack(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new", "newer")
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		store := backup.Dir(t.TempDir())
		f.Adjust = func(o *chronos.Options) {
			o.InMemory, o.Dir, o.Cluster.Ephemeral, o.Cluster.Voters = true, "", true, 1
			o.Backups = &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}}
		}
		f.Open("old")
		f.MustPut(chronos.Job{ID: "order", Handler: "h"})
		previous := "old"
		for _, name := range []string{"new", "newer"} {
			f.Open(name)
			time.Sleep(3 * time.Second)
			f.Stop(previous)
			previous = name
			time.Sleep(5 * time.Second)
			if level := f.Nodes[name].Status().Level; level != int(raftfsm.Level) {
				t.Errorf("%s has level %d", name, level)
			}
		}
	})
}

// Nodes that discover each other agree on a feature level before they know whether they will restore a backup.
func TestFoundersKeepTheWayBack(t *testing.T) {
	for name, c := range map[string]struct {
		nodes    []string
		restores bool
		want     uint32
	}{
		"one that restores":   {[]string{"a"}, true, raftfsm.Level},
		"three that restore":  {[]string{"a", "b", "c"}, true, raftfsm.Level},
		"with an empty store": {[]string{"a", "b", "c"}, false, rig.NextLevel},
	} {
		t.Run(name, func(t *testing.T) {
			rig.PlayNext(t).Install(c.nodes...)
			rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
				store := backup.Dir(t.TempDir())
				f.Adjust = func(o *chronos.Options) {
					ephemeral(o)
					o.Backups = &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}}
					o.Backups.ReadOnly = !c.restores // this build could not read back a backup of the next level
				}
				if c.restores {
					f.Open("old")
					f.MustPut(chronos.Job{ID: "order", Handler: "h"})
					f.Stop("old")
				}
				f.Replicas = len(c.nodes)
				f.Open(c.nodes...)
				f.MustPut(chronos.Job{ID: "new", Handler: "h"})
				time.Sleep(5 * time.Second)
				if level := f.LeaderNode().Status().Level; level != int(c.want) {
					t.Fatalf("level %d", level)
				}
				if f.Stop(c.nodes...); c.restores {
					f.Replicas = 1
					f.Open("old-again")
					if _, err := f.Nodes["old-again"].Get(t.Context(), "new"); err != nil {
						t.Errorf("after the rollback: %v", err)
					}
				}
			})
		})
	}
}
