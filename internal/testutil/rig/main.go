package rig

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/raftfsm"
)

// Main runs the tests of a package and returns the code to exit with. It leaves out what a
// simulated day would be spent with: compactors, the timers of a node that is alone, and
// fsync. What these tests call a crash is a copy of what was written.
func Main(m *testing.M) int {
	testhook.Raft = func(c *raftfsm.Config) { c.NoCompaction, c.NoSync, c.SingleTimeout = true, true, time.Hour }
	return testleak.Run(m)
}
