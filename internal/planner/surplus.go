package planner

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Nothing that is fired ahead ends before its due time. So what exceeds the capacity of the nodes enters a queue,
// which costs another round of writes, and so does the rest of the crowd until that queue is empty. The planner
// leaves this surplus in the lineup until the due time. From then on it fires whatever is due, so that a backlog
// has records, and shows in the status.

const (
	// queuedAheadMax is how many runs of a lane are fired ahead although the nodes are full. They start while the
	// first pass after the due time is committed. A lane that is no crowd is thus never held back.
	queuedAheadMax = 1_000
	// surplusPeriodMin is the rank.period from which a run can be held back, about half a minute. More frequent
	// jobs need the time before their due time to keep up.
	surplusPeriodMin = 6
)

// crowd counts what is fired ahead for one due time. The zero value counts nothing.
type crowd struct {
	due   int64
	nodes []*nodeRoom
	lanes map[lane]*laneCount
}

// nodeRoom is a node with the capacity that the crowd has left. Other attempts may end in time, and do not count.
type nodeRoom struct {
	handlers []string // sorted
	room     int64
}

// A lane is the jobs of a crowd that wait in the same queue.
type lane struct {
	handler string // "" for webhooks
	rank    rank
}

type laneCount struct {
	nodes  []*nodeRoom // that can run the lane
	queued int
}

// watch begins to count for the due time that most tasks of a pass have, if they are many. tasks are sorted by time.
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

// isSurplus reports whether a Fire is to wait for its due time. If not, it counts it.
func (c *crowd) isSurplus(e task, def *store.Definition, fire *raftfsm.Fire, now int64) bool {
	startsWithCrowd := e.At == c.due && len(fire.GetRuns()) == 1 && fire.Runs[0].StartAt == c.due
	if !startsWithCrowd || c.due <= now || !needsOnlyCapacity(def) {
		return false
	}
	l := c.countOf(lane{def.Handler, e.rank})
	if len(l.nodes) == 0 { // no capacity becomes free for it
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

// countOf returns the count of a lane, which it begins if there is none.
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

// canWait reports whether a job is not urgent, and its due time still runs if an outage begins before it has a record.
func canWait(r rank, def *store.Definition) bool {
	runsHoweverLate := def.Misfire != store.Misfire_MISFIRE_SKIP && def.CatchUpWindow == 0 && def.StartDeadline == 0
	return runsHoweverLate && r.priority <= 0 && r.period >= surplusPeriodMin
}
