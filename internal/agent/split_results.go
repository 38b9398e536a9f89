package agent

import (
	"slices"
	"sync"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// splitMin is the size from which a batch is split. It is about what one log entry holds, so splitting
	// adds few entries.
	splitMin = 512
	// partsMax is the most parts of a batch. So a part of small results fits into one log entry, and waits only once
	// behind the callers.
	partsMax = 8
)

// commitInParts commits a large batch of results as several parts at the same time. The log then syncs one part
// while the state machine applies another. The parts also keep many callers of Trigger from getting a larger
// share of the log than the results get. Otherwise the nodes would fill up, and all further work would pass
// through a queue. It returns false when the scheduler closes.
func (r *results) commitInParts(batch []*raftfsm.Command) bool {
	parts := split(batch)
	if len(parts) == 1 || r.orderAcrossJobsMatters() {
		return r.commit(batch)
	}
	committed := make([]bool, len(parts))
	var committing sync.WaitGroup
	for i, part := range parts {
		committing.Go(func() { committed[i] = r.commit(part) })
	}
	committing.Wait()
	return !slices.Contains(committed, false)
}

// orderAcrossJobsMatters reports whether a job may follow several others, and so has to learn of their
// ends oldest first. It looks no further than the first follower, because there may be many. It is true if
// the state cannot be read.
func (r *results) orderAcrossJobsMatters() (matters bool) {
	err := r.a.node.Store().View(func(view *store.Reader) error {
		return view.Followers(func(string, uint64, *store.Follower) (more bool, _ error) {
			matters = true
			return false, nil
		})
	})
	return matters || err != nil
}

// split divides a batch into parts that may be committed in any order. None of them is empty.
func split(batch []*raftfsm.Command) [][]*raftfsm.Command {
	count := min(len(batch)/splitMin+1, partsMax)
	switch {
	case count < 2 || slices.ContainsFunc(batch, isOtherCommand):
		return [][]*raftfsm.Command{batch}
	case slices.ContainsFunc(batch, hasPlaceInItsJob):
		return splitByJob(batch, count)
	}
	return slices.Collect(slices.Chunk(batch, (len(batch)+count-1)/count))
}

// isOtherCommand reports whether a command is no result. It then depends on the order of all commands: for example, a lock
// must be released after the results before it.
func isOtherCommand(c *raftfsm.Command) bool { return c.GetFinish() == nil }

// hasPlaceInItsJob reports whether the order of a result among those of its job matters. A job counts failures in a row,
// and a call ends with the last of its items.
func hasPlaceInItsJob(c *raftfsm.Command) bool {
	return c.GetFinish().Status != store.Status_STATUS_SUCCEEDED || c.GetFinish().CallSize > 0
}

// splitByJob divides results into at most count parts. The results of a job stay in one part, in their order.
func splitByJob(batch []*raftfsm.Command, count int) [][]*raftfsm.Command {
	parts := make([][]*raftfsm.Command, count)
	resultsOf := make(map[string]int, len(batch))
	for _, c := range batch {
		resultsOf[c.GetFinish().Job]++
	}
	// Jobs that are adjacent in the batch stay together, because they share pages of the store.
	partOf := make(map[string]int, len(resultsOf))
	planned := 0
	for _, c := range batch {
		job := c.GetFinish().Job
		part, seen := partOf[job]
		if !seen {
			middle := planned + resultsOf[job]/2 // of the job's results, if the batch were grouped by job
			part = middle * len(parts) / len(batch)
			partOf[job] = part
			planned += resultsOf[job]
		}
		parts[part] = append(parts[part], c)
	}
	return slices.DeleteFunc(parts, func(part []*raftfsm.Command) bool { return len(part) == 0 })
}
