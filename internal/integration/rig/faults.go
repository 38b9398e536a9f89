package rig

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

// FullDisks lets a test fill the disk of a node: it stores the node's name in the result. Until
// then, no disk is full.
func FullDisks(t *testing.T) *atomic.Pointer[string] {
	before := testhook.Raft
	t.Cleanup(func() { testhook.Raft = before })
	var full atomic.Pointer[string]
	testhook.Raft = func(c *raftfsm.Config) {
		before(c)
		node := c.ID
		c.Guard.Reserve = -1
		c.Guard.Free = func(string) (free, total uint64, err error) {
			if p := full.Load(); p != nil && *p == node {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}
	}
	return &full
}

// PlayOlder makes nodes that are opened afterwards act as an older program, which knows feature
// levels only up to one. The result upgrades the program of a node.
func PlayOlder(t *testing.T, level uint32, nodes ...string) (upgrade func(node string)) {
	t.Helper()
	old := map[string]bool{}
	for _, n := range nodes {
		old[n] = true
	}
	before := testhook.Raft
	testhook.Raft = func(cfg *raftfsm.Config) {
		if before != nil {
			before(cfg)
		}
		if old[cfg.ID] {
			cfg.MaxLevel = level
		}
	}
	t.Cleanup(func() { testhook.Raft = before })
	return func(node string) { delete(old, node) }
}

// Upgraded is OnDisk with a directory that a program of feature level 2 has just created. The node
// is called "one".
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
	before := testhook.Raft
	t.Cleanup(func() { testhook.Raft = before })
	testhook.Raft = func(c *raftfsm.Config) {
		before(c)
		c.LogWrite = func() error {
			time.Sleep(time.Millisecond)
			return nil
		}
	}
}
