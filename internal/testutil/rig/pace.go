package rig

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
	"github.com/chronos-go/chronos/raftfsm"
)

// This file changes a scheduler's settings only in a quick run, so the long tests run every scenario with the timers of
// production.

// economize saves what most tests of a quick run do not look at. The reserves for a full disk are small, and
// an idle leader repeats its commit index less often, which is most of the work of a simulated cluster.
func economize(c *raftfsm.Config) {
	if testquick.Is() {
		c.Guard.Reserve = 256 << 10
		c.CommitTimeout = 100 * time.Millisecond
	}
}

// PromptFollowers lets followers learn of commits as soon as in production, also in a quick run. Call it in a test
// that depends on fractions of a second, before it opens nodes.
func PromptFollowers(t testing.TB) {
	AdjustRaft(t, func(c *raftfsm.Config) { c.CommitTimeout = 0 })
}

// PassesMinutes makes the idle time of a cluster cheaper in a quick run. Heartbeats are as rare as the default lease
// allows, and a follower may take 0.8 s to learn of a commit. Call it before the test opens nodes.
func PassesMinutes(t testing.TB) {
	if !testquick.Is() {
		return
	}
	AdjustRaft(t, func(c *raftfsm.Config) {
		if c.Cluster != nil {
			c.Cluster.HeartbeatTimeout = c.Cluster.Lease / 10
			c.CommitTimeout = 400 * time.Millisecond
		}
	})
}

// PassesDays makes the idle time of a scheduler cheaper in a quick run, as chronostest does. Retention runs once an
// hour, and the scheduler does not watch for a clock that is set. Call it before the test opens the scheduler.
func PassesDays(t testing.TB) {
	if testquick.Is() {
		adjustOptions(t, func(o *chronos.Options) { testhook.Of(o).Process = new(testhook.Process) })
	}
}
