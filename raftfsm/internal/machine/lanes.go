package machine

import (
	"cmp"
	"math/bits" //nolint:depguard // integer arithmetic, the same on every node
	"slices"
	"strconv"

	"github.com/chronos-go/chronos/store"
)

// Executions that wait for a node start in the order of their ranks. Behind a million that are due at 09:00,
// a job that is due each second would lose its runs, and after some minutes even a higher priority would not
// help. So from feature level 5 on, executions with different priorities or periods wait in different queues,
// the lanes, and a short queue passes a crowd. From level 6 on, the same holds at a concurrency key.

const (
	// priorityLanes bounds the number of queues. Priorities that share a lane are still ordered by rank.
	priorityLanes = 61
	periodLanes   = 32
	// crowdMin is from which length a queue counts as a crowd.
	crowdMin = 16
	// A crowd gets one in crowdShare of the turns that it would lose, so that it never stands still.
	crowdShare = 8
	// scatter is a multiplier that hashes the choice of those turns, so that no rhythm of the log favors either
	// side.
	scatter = 0x9E3779B97F4A7C15
)

// laneOf returns the lane of a new execution. period is the time until its job is due again: 0 if the schedule
// has not created it, negative if the job is not due again.
func (e *entry) laneOf(def *store.Definition, period int64) uint32 {
	if !e.follows(queuesHaveLanes) {
		return 0
	}
	lane := uint32(def.Priority) % priorityLanes * periodLanes
	if period == 0 {
		return lane
	}
	return lane + 1 + uint32(bits.Len64(uint64(period)/uint64(second))+1)/2 // four times the period is another lane
}

// setPriority gives an execution the priority of its job, and the lane for that. A scheduled one has its lane.
func (e *entry) setPriority(x *store.Execution, def *store.Definition) {
	x.Priority = def.Priority
	if x.Origin != store.Origin_ORIGIN_SCHEDULE {
		x.Lane = e.laneOf(def, 0)
	}
}

// laneDemand returns what a lane adds to the name of a queue.
func laneDemand(lane uint32) string {
	if lane == 0 {
		return ""
	}
	return needsSeparator + string(demandLane) + strconv.FormatUint(uint64(lane), 36)
}

// othersWaitFor reports whether queued executions could use a node. Its free capacity then goes to them, at the end
// of the log entry. The entry remembers its first answer for each node.
func (e *entry) othersWaitFor(node string) (bool, error) {
	if len(e.m.waitingForNode) == 0 || !e.follows(queuedGoBeforeNew) {
		return false, nil
	}
	waits, known := e.awaitedNodes[node]
	if known {
		return waits, nil
	}
	for queue := range e.m.nodeQueuesToCheck {
		if waits || e.m.waitingForNode[queue] == 0 {
			continue
		}
		needs, _, err := e.needsOfQueue(queue)
		if err != nil {
			return false, err
		}
		waits = e.m.sessions[node].canRun(node, needs) && e.roomOn(node, needs) > 0
	}
	if e.awaitedNodes == nil {
		e.awaitedNodes = map[string]bool{}
	}
	e.awaitedNodes[node] = waits
	return waits, nil
}

// orderOfTurns sorts the first executions of all queues for a node by their turns.
func (e *entry) orderOfTurns(heads []store.WaitingEntry) ([]store.WaitingEntry, error) {
	if !e.follows(shortQueuesPassCrowds) {
		slices.SortStableFunc(heads, func(a, b store.WaitingEntry) int { return cmp.Compare(a.Rank, b.Rank) })
		return heads, nil
	}
	if len(e.m.waitingForNode) == 1 {
		return heads, nil
	}
	return e.passCrowd(heads, e.applied.Sequence, func(w store.WaitingEntry) int { return e.m.waitingForNode[queueOf(w)] })
}

// orderOfTurnsAtKey sorts the first executions of a concurrency key's queues by their turns. The order depends on
// these queues alone, because a restarted node looks at keys that the other nodes skip.
func (e *entry) orderOfTurnsAtKey(heads []store.WaitingEntry) ([]store.WaitingEntry, error) {
	if len(heads) == 1 {
		return heads, nil
	}
	var lot uint64
	for _, w := range heads {
		for i := range len(w.Exec) {
			lot = lot*31 + uint64(w.Exec[i])
		}
		lot = bits.ReverseBytes64((lot + uint64(w.Rank)) * scatter) // not linear, because items often come at equal distances
	}
	return e.passCrowd(heads, lot, func(w store.WaitingEntry) int { // a lane's length includes the executions that have a slot
		_, keyAndLane := e.m.lengthsOf(queueOf(w))
		return e.m.waitingForSlot[keyAndLane] + e.m.waitingForRate[keyAndLane]
	})
}

// passCrowd sorts queued executions by rank, and then lets the executions of much shorter lanes overtake a crowd,
// unless their priority is lower. lot is a pseudo-random number that decides which turns the crowd keeps.
func (e *entry) passCrowd(heads []store.WaitingEntry, lot uint64, laneLength func(store.WaitingEntry) int) ([]store.WaitingEntry, error) {
	slices.SortFunc(heads, func(a, b store.WaitingEntry) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Exec, b.Exec))
	})
	first := slices.IndexFunc(heads, func(w store.WaitingEntry) bool { return laneLength(w) >= crowdMin })
	if first < 0 {
		return heads, nil
	}
	passing, passed, err := e.splitAtCrowd(heads[first:], laneLength)
	if err != nil {
		return nil, err
	}
	order := heads[:first]
	for turn := lot * scatter >> 32; len(passing) > 0; turn++ {
		if turn%crowdShare == 0 && len(passed) > 0 {
			order = append(order, passed[0])
			passed = passed[1:]
		} else {
			order = append(order, passing[0])
			passing = passing[1:]
		}
	}
	return append(order, passed...), nil
}

// splitAtCrowd divides queued executions by whether they may overtake heads[0], which belongs to a crowd. Both lists
// keep their order.
func (e *entry) splitAtCrowd(heads []store.WaitingEntry, laneLength func(store.WaitingEntry) int) (passing, passed []store.WaitingEntry, _ error) {
	crowd, err := e.tx.Execution(heads[0].Job, heads[0].Exec)
	if err != nil {
		return nil, nil, err
	}
	shortMax := laneLength(heads[0]) / 2
	passes := map[string]bool{}
	for _, w := range heads {
		queue := queueOf(w)
		if _, known := passes[queue]; !known && laneLength(w) <= shortMax {
			x, err := e.tx.Execution(w.Job, w.Exec)
			if err != nil {
				return nil, nil, err
			}
			passes[queue] = x.GetPriority() >= crowd.GetPriority()
		}
		if passes[queue] {
			passing = append(passing, w)
		} else {
			passed = append(passed, w)
		}
	}
	return passing, passed, nil
}
