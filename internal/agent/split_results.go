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
	// partsMax is how many entries the proposer has under way.
	partsMax = 4
)

// commitInParts commits a large batch of results as several parts at the same time. The log then syncs an entry of
// one part while the state machine applies that of another. And many callers of Trigger do not get more of the log
// than the results, which would fill the nodes and send all further work through a queue. It returns false when the
// scheduler closes.
func (r *results) commitInParts(batch []*raftfsm.Command) bool {
	parts := splitByJob(batch)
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

// splitByJob divides a batch into parts, none of them empty. The results of a job stay in one part, in their order.
// There is only one part if the batch is small, or has other commands than results.
func splitByJob(batch []*raftfsm.Command) [][]*raftfsm.Command {
	parts := make([][]*raftfsm.Command, min(2*len(batch)/splitMin, partsMax))
	// For example, a lock must be released after the results before it.
	if len(parts) < 2 || slices.ContainsFunc(batch, func(c *raftfsm.Command) bool { return c.GetFinish() == nil }) {
		return [][]*raftfsm.Command{batch}
	}
	resultsOf := map[string]int{}
	for _, c := range batch {
		resultsOf[c.GetFinish().Job]++
	}
	// Neighbors stay together, because they share pages of the store.
	partOf, planned := make(map[string]int, len(resultsOf)), 0
	for _, c := range batch {
		job := c.GetFinish().Job
		part, seen := partOf[job]
		if !seen {
			part = (planned + resultsOf[job]/2) * len(parts) / len(batch)
			partOf[job], planned = part, planned+resultsOf[job]
		}
		parts[part] = append(parts[part], c)
	}
	return slices.DeleteFunc(parts, func(part []*raftfsm.Command) bool { return len(part) == 0 })
}
