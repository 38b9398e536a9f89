package agent

import (
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// splitMin is the size from which a batch is split. It is about what one log entry holds, so splitting
// adds few entries.
const splitMin = 512

// commitInParts commits a large batch of results as two parts at the same time. The log then syncs an
// entry of one part while the state machine applies an entry of the other. It returns false when the
// scheduler closes.
func (r *results) commitInParts(batch []*raftfsm.Command) bool {
	first, second := splitByJob(batch)
	if len(second) == 0 || r.orderAcrossJobsMatters() {
		return r.commit(batch)
	}
	secondCommitted := make(chan bool, 1)
	go func() { secondCommitted <- r.commit(second) }()
	firstCommitted := r.commit(first)
	return <-secondCommitted && firstCommitted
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

// splitByJob divides a large batch into two parts. The results of a job stay in one part, in their order.
// second is empty if the batch is small, or has other commands than results.
func splitByJob(batch []*raftfsm.Command) (first, second []*raftfsm.Command) {
	if len(batch) < splitMin {
		return batch, nil
	}
	inSecond := map[string]bool{} // by job
	for _, c := range batch {
		finish := c.GetFinish()
		if finish == nil { // for example, a lock must be released after the results before it
			return batch, nil
		}
		toSecond, seen := inSecond[finish.Job]
		if !seen {
			toSecond = len(second) < len(first)
			inSecond[finish.Job] = toSecond
		}
		if toSecond {
			second = append(second, c)
		} else {
			first = append(first, c)
		}
	}
	return first, second
}
