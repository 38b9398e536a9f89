package rig

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

// FullDisks lets a test simulate a full disk on nodes that are opened afterwards. The node whose
// name the test stores in the returned pointer sees no free space; all others see 1 TiB.
func FullDisks(t *testing.T) *atomic.Pointer[string] {
	var full atomic.Pointer[string]
	AdjustRaft(t, func(c *raftfsm.Config) {
		node := c.ID
		c.Guard.Reserve = -1 // no reserve file to delete when the disk is full
		c.Guard.Free = func(string) (free, total uint64, err error) {
			if p := full.Load(); p != nil && *p == node {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}
	})
	return &full
}

// StoreOldFormat lets the nodes that a test opens afterwards store their data by the rules of an earlier format, until
// upgrade is called. Only the state machine knows these rules, so use the nodes only to prepare data for an upgrade.
func StoreOldFormat(t testing.TB, format uint32) (upgrade func()) {
	var upgraded atomic.Bool
	AdjustRaft(t, func(cfg *raftfsm.Config) {
		if !upgraded.Load() {
			cfg.MaxLevel = format
		}
	})
	return func() { upgraded.Store(true) }
}

// NextLevel is the feature level of the next release.
const NextLevel = raftfsm.Level + 1

// A NextRelease plays the release after this one, which knows NextLevel.
type NextRelease struct {
	nodes sync.Map
	field atomic.Pointer[string]
}

// PlayNext prepares the nodes that a test opens afterwards for an upgrade to the next release.
func PlayNext(t testing.TB) *NextRelease {
	next := &NextRelease{}
	next.Require("")
	AdjustRaft(t, func(cfg *raftfsm.Config) {
		if _, upgraded := next.nodes.Load(cfg.ID); upgraded {
			cfg.MaxLevel = NextLevel
		}
	})
	adjustOptions(t, func(o *chronos.Options) {
		testhook.Of(o).NeedsNextLevel = func() string { return *next.field.Load() }
	})
	return next
}

// Install lets nodes run the next release when they are next opened.
func (r *NextRelease) Install(nodes ...string) {
	for _, node := range nodes {
		r.nodes.Store(node, true)
	}
}

// RollBack lets a node run this release again when it is next opened.
func (r *NextRelease) RollBack(node string) { r.nodes.Delete(node) }

// Require makes each call that writes need NextLevel from now on, as if it had set a field of that name. "" ends that.
func (r *NextRelease) Require(field string) { r.field.Store(&field) }

// UpgradedToNext runs a test on a node called "one" that has created its directory with this release, and now runs
// the next one. It can still go back.
func UpgradedToNext(t *testing.T, opts chronos.Options, test func(r *Node, next *NextRelease)) {
	t.Helper()
	opts.Node = "one"
	next := PlayNext(t)
	OnDisk(t, opts, func(r *Node) {
		r.Stop()
		next.Install(opts.Node)
		r.Open()
		test(r, next)
	})
}

// SlowLog has each write to the log of nodes that are opened afterwards take a millisecond,
// so that the test can act between two of them.
func SlowLog(t *testing.T) {
	AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = func() error {
			time.Sleep(time.Millisecond)
			return nil
		}
	})
}
