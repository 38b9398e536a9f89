//go:build holdback

package main

import (
	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

// Only this tree has the hook, so older ones are built without the tag.
func init() {
	adjustOptions = func(o *chronos.Options) {
		testhook.Of(o).Raft = func(c *raftfsm.Config) {
			c.HoldBackAlways = true
			crowdTrap.Install(c)
		}
	}
}
