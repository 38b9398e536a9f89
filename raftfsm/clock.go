package raftfsm

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
)

// A cluster uses the clock of its leader. Each answer to a lease renewal has the leader's time, so a
// follower knows how far its own clock differs. If that is more than skewTolerance, it uses the leader's
// time instead. If most voters agree on another time, the leader lets one of them lead. clock_survey.go
// says which clock a newly elected node uses.
const skewTolerance = time.Second

// Clock is the wall clock of a node. The zero Clock uses time.Now.
type Clock struct {
	// Own replaces time.Now as the clock of the machine. For tests.
	Own func() time.Time

	leaders atomic.Pointer[clockReading] // nil while the machine's clock is right
	skew    atomic.Int64                 // how far the machine's clock was last ahead of the leader's
	differs logonce.Condition

	reviewing atomic.Bool // see reviewClock
}

// clockReading is the leader's time at one moment. The monotonic clock advances it, so it stays right when the
// machine's clock is set.
type clockReading struct{ shows, at time.Time }

// Now returns the time of the cluster.
func (c *Clock) Now() time.Time {
	if r := c.leaders.Load(); r != nil {
		return r.shows.Add(time.Since(r.at))
	}
	return c.own()
}

// Corrected reports whether Now differs from the clock of the machine.
func (c *Clock) Corrected() bool { return c.leaders.Load() != nil }

func (c *Clock) own() time.Time {
	if c.Own != nil {
		return c.Own()
	}
	return time.Now()
}

// compareClocks notes the time that the leader has read between sent and now.
func (n *Node) compareClocks(leadersTime int64, sent time.Time) {
	c := n.cfg.Clock
	now := time.Now()
	uncertainty := now.Sub(sent) / 2
	reading := &clockReading{shows: time.Unix(0, leadersTime).Add(uncertainty), at: now}
	skew := c.own().Sub(reading.shows)
	switch {
	case skew.Abs() > skewTolerance+uncertainty:
		c.skew.Store(int64(skew))
		c.leaders.Store(reading)
		c.differs.Warn(n.log, "chronos: this node's clock differs from the leader's; using the leader's time", "skew", skew.Round(time.Millisecond),
			"advice", "run NTP on all nodes; Member.ClockSkew in Status shows which clock is wrong")
	case uncertainty < skewTolerance/4: // a slow answer proves nothing
		n.useOwnClock()
		c.skew.Store(int64(skew))
	}
}

// useOwnClock makes this node use the clock of its machine.
func (n *Node) useOwnClock() {
	c := n.cfg.Clock
	c.skew.Store(0)
	c.leaders.Store(nil)
	c.differs.End(n.log, "chronos: this node goes by its own clock again")
}

// CompareClocks makes a starting follower compare its clock with the leader's, before it creates any timestamp. If
// that fails, its first lease renewal does it.
func (n *Node) CompareClocks(ctx context.Context, incarnation uint64) {
	if n.cfg.Cluster != nil && !n.IsLeader() {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = n.Beat(ctx, incarnation)
	}
}

// VoterWithBetterClock returns a voter, and how far its clock is ahead, if this node leads and a majority of
// the voters agree with that clock and not with this node's. Otherwise node is "".
func (n *Node) VoterWithBetterClock() (node string, skew time.Duration) {
	if !n.IsLeader() {
		return "", 0
	}
	members := n.Members()
	voters := 0
	var differing []string
	for name, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if name != n.id && m.Skew.Abs() > skewTolerance && time.Since(m.Heard) < n.cfg.Cluster.absentAfter() {
			differing = append(differing, name)
		}
	}
	slices.SortFunc(differing, func(a, b string) int { return cmp.Compare(members[a].Skew, members[b].Skew) })
	for first, last := 0, voters/2; last < len(differing); first, last = first+1, last+1 { // each majority of neighbors
		if members[differing[last]].Skew-members[differing[first]].Skew <= skewTolerance {
			return differing[first], members[differing[first]].Skew
		}
	}
	return "", 0
}
