package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/raftfsm"
)

const (
	// skewChecks is how many checks in a row must find this node's clock wrong. The others need a moment to
	// measure it.
	skewChecks = 6
	// askAgainAfter is the least time between two questions whether a voter can plan more. If each lacks
	// another time zone, it also limits how often they take turns.
	askAgainAfter = time.Minute
)

// yieldToBetterLeader lets another voter lead if this machine is unfit to plan for all: its clock differs
// from those of the majority, or it cannot read schedules that another can.
func (l *leader) yieldToBetterLeader() {
	var asked time.Time
	for wrongClock := 0; ; {
		select {
		case <-aligned.Next(l.Lease / RenewalsPerLease):
		case <-l.ctx.Done():
			return
		}
		node, skew := l.Node.VoterWithBetterClock()
		wrongClock++
		if node == "" {
			wrongClock = 0
		}
		if wrongClock >= skewChecks && l.Node.TransferLeadershipTo(node) == nil {
			l.Logger.Warn("chronos: this node's clock differs from those of most voters; transferred leadership", "node", node, "skew", (-skew).Round(time.Millisecond),
				"advice", "run NTP on all nodes; Member.ClockSkew in Status shows which clock is wrong")
		}
		if !l.Node.IsLeader() || time.Since(asked) < askAgainAfter {
			continue
		}
		if trouble := l.Trouble(); len(trouble) > 0 {
			asked = time.Now()
			l.yieldIfOtherCanPlan(slices.Sorted(maps.Keys(trouble)))
		}
	}
}

// yieldIfOtherCanPlan transfers leadership to a voter that can read more schedules of these jobs.
func (l *leader) yieldIfOtherCanPlan(jobs []string) {
	node := l.Node.VoterThatCanPlan(l.ctx, jobs[:min(len(jobs), raftfsm.CanPlanMax)])
	if node != "" && l.Node.TransferLeadershipTo(node) == nil {
		l.Logger.Warn("chronos: this node cannot read schedules that another can; transferred leadership", "node", node, "job", jobs[0],
			"advice", "install time-zone data on this node, or import time/tzdata")
	}
}
