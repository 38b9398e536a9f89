package planner

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file saves writes when more jobs are due at the same instant than the nodes can run. The planner commits a run
// shortly before its due time, so that it starts on time, and the run takes a slot of its node from then on. Runs that
// find no slot enter a stored queue, which costs further writes. All later runs do, too, until the queue is empty.
//
// So the planner counts the runs of such a due time (a crowd) against the capacity of the nodes, and keeps the surplus
// in memory until the due time. From then on it fires whatever is due, so that a backlog has records, and shows in the
// status.

const (
	// queuedAheadMax is how many runs of a lane are fired ahead although the nodes are full. They keep the nodes
	// busy while the first pass after the due time is committed. A lane with fewer runs is never delayed.
	queuedAheadMax = 1_000
	// surplusPeriodMin is the lowest rank.period, about half a minute, at which a run can be left until its due
	// time. More frequent jobs must be fired ahead to keep up.
	surplusPeriodMin = 6
)

// crowd counts the runs that are fired ahead for one due time. The zero value counts nothing.
type crowd struct {
	due   int64
	nodes []*nodeRoom
	lanes map[lane]*laneCount
}

// nodeRoom is the capacity of a node that the crowd's runs have not taken. It ignores other attempts, because
// they may end before the due time.
type nodeRoom struct {
	handlers []string // sorted
	room     int64
}

// A lane identifies the queue in which a run waits for a node.
type lane struct {
	handler string // "" for webhooks
	rank    rank
}

type laneCount struct {
	nodes  []*nodeRoom // that can run the lane
	queued int
}

// watch starts a new count if a pass has many tasks, and their median due time is in the future and not counted
// yet. tasks must be in the order of sortTasks, and not empty.
func (c *crowd) watch(r *store.Reader, tasks []task, now int64) error {
	due := tasks[len(tasks)/2].At
	if len(tasks) < batchMax/2 || due <= now || due == c.due {
		return nil
	}
	*c = crowd{due: due, lanes: map[lane]*laneCount{}}
	return r.Sessions(func(_ string, s *store.Session) (bool, error) {
		if s.Capacity > 0 && !s.Expired {
			c.nodes = append(c.nodes, &nodeRoom{s.Handlers, s.Capacity})
		}
		return true, nil
	})
}

// isSurplus counts a Fire against the capacity of the nodes, and reports whether the planner should leave it
// until its due time.
func (c *crowd) isSurplus(e task, def *store.Definition, fire *raftfsm.Fire, now int64) bool {
	startsWithCrowd := e.At == c.due && len(fire.GetRuns()) == 1 && fire.Runs[0].StartAt == c.due
	if !startsWithCrowd || c.due <= now || !needsOnlyCapacity(def) {
		return false
	}
	l := c.countOf(lane{def.Handler, e.rank})
	if len(l.nodes) == 0 { // no node can run the job, so waiting would not help
		return false
	}
	emptiest := slices.MaxFunc(l.nodes, func(a, b *nodeRoom) int { return cmp.Compare(a.room, b.room) })
	if emptiest.room > 0 {
		emptiest.room--
		return false
	}
	l.queued++
	return l.queued > queuedAheadMax && canWait(e.rank, def)
}

// countOf returns the count of a lane, and creates it if needed.
func (c *crowd) countOf(key lane) *laneCount {
	l := c.lanes[key]
	if l == nil {
		l = &laneCount{}
		for _, n := range c.nodes {
			if _, has := slices.BinarySearch(n.handlers, key.handler); has || key.handler == "" {
				l.nodes = append(l.nodes, n)
			}
		}
		c.lanes[key] = l
	}
	return l
}

// needsOnlyCapacity reports whether a job's run takes one place on any node that has its handler.
func needsOnlyCapacity(def *store.Definition) bool {
	return def.ConcurrencyKey == "" && def.Parallel == 0 && len(def.NodeLabels) == 0 && !def.EveryNode
}

// canWait reports whether a job's Fire can be left until its due time. The job must not be urgent, and must
// still run if an outage begins before the Fire is committed.
func canWait(r rank, def *store.Definition) bool {
	runsHoweverLate := def.Misfire != store.Misfire_MISFIRE_SKIP && def.CatchUpWindow == 0 && def.StartDeadline == 0 && def.Expires == 0
	return runsHoweverLate && r.priority <= 0 && r.period >= surplusPeriodMin
}
