package rig

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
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

// PlayOlder makes the named nodes act as an older release, which supports features only up to the
// given level, when they are next opened. After upgrade(node), that node opens as the current
// release again.
func PlayOlder(t *testing.T, level uint32, nodes ...string) (upgrade func(node string)) {
	t.Helper()
	old := map[string]bool{}
	for _, n := range nodes {
		old[n] = true
	}
	AdjustRaft(t, func(cfg *raftfsm.Config) {
		if old[cfg.ID] {
			cfg.MaxLevel = level
		}
	})
	return func(node string) { delete(old, node) }
}

// Upgraded runs a test on a node called "one" that has just been upgraded. The node creates its
// directory while it acts as an older release (feature level 2), and then reopens it as the current
// one.
func Upgraded(t *testing.T, opts chronos.Options, test func(r *Node)) {
	t.Helper()
	opts.Node = "one"
	upgrade := PlayOlder(t, raftfsm.Level2, opts.Node)
	OnDisk(t, opts, func(r *Node) {
		r.Stop()
		upgrade(opts.Node)
		r.Open()
		test(r)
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
