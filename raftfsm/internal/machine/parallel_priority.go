package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A concurrency key knows nothing of the executions in a job's own queue (parallel.go). If those went on only after
// the key has given its free slots away, their priority would not count. So a job is urgent while a job with a lower
// priority waits at its key, and its own queues then advance before each turn at the key.

// anyKey stands for all concurrency keys.
const anyKey = ""

// advanceUrgentQueues moves the executions of urgent jobs to a key, as far as Job.Parallel has room for them.
func (e *entry) advanceUrgentQueues(key string) error {
	if len(e.m.queuesAtKey) == 0 || !e.follows(urgentJobsReachKeyFirst) {
		return nil
	}
	var urgent []string
	for _, queue := range slices.Sorted(maps.Keys(e.m.nodeQueuesToCheck)) {
		if e.m.waitingForNode[queue] == 0 {
			continue
		}
		_, def, err := e.needsOfQueue(queue)
		if err != nil {
			return err
		}
		if key != anyKey && key != def.GetConcurrencyKey() {
			continue
		}
		isUrgent, err := e.isUrgent(def)
		if err != nil {
			return err
		}
		if isUrgent {
			urgent = append(urgent, queue)
		}
	}
	return e.assignFromQueues(urgent, false)
}

// refillKey brings the next execution of an urgent job to a key, after one has left it. A group has only one
// contender, so it would otherwise get only one of several free slots.
func (e *entry) refillKey(key, job string) error {
	if !e.m.hasWaiters(key) {
		return nil
	}
	rec, err := e.tx.Job(job)
	if err != nil || e.parallelOf(job, rec.GetDefinition()) == 0 {
		return err
	}
	if urgent, err := e.isUrgent(rec.GetDefinition()); err != nil || !urgent {
		return err
	}
	return e.advanceUrgentQueues(key)
}

// isUrgent reports whether a job with a lower priority is first in one of the queues at the key of def.
func (e *entry) isUrgent(def *store.Definition) (bool, error) {
	for _, queue := range e.m.queuesAtKey[def.GetConcurrencyKey()] {
		_, first, err := e.firstQueued(queue)
		if err != nil {
			return false, err
		}
		if first != nil && first.Priority < def.GetPriority() {
			return true, nil
		}
	}
	return false, nil
}
