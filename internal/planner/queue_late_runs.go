package planner

import (
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// queuesRuns reports whether the next runs of a job wait for their turn, although it skips other overlaps. They do if
// they are late, or come due behind late runs. The runs that a pause has kept do so under every policy that forbids overlaps.
func queuesRuns(r *store.Reader, job string, def *store.Definition, st *store.Schedule, t present) (bool, error) {
	switch {
	case st.NextDue <= t.keptThrough:
		return def.Overlap != store.Overlap_OVERLAP_ALLOW_ALL, nil
	case !def.QueueLateRuns:
		return false, nil
	case isLate(st, t.now):
		return true, nil
	}
	return worksOffLateRuns(r, job, st, t)
}

// overlapOf returns the overlap policy of the runs of a Fire.
func overlapOf(fire *raftfsm.Fire, def *store.Definition) store.Overlap {
	if fire.Queue {
		return store.Overlap_OVERLAP_QUEUE
	}
	return def.Overlap
}

// worksOffLateRuns reports whether a job is busy only because it has yet to catch up: its newest run was queued, and
// is unfinished. That ends once no execution ends between two due times, or the queue of a slow job would grow forever.
func worksOffLateRuns(r *store.Reader, job string, st *store.Schedule, t present) (behind bool, err error) {
	if st.Active == 0 {
		return false, nil
	}
	if beyond, err := newestIsBeyondMax(r, job, st); beyond || err != nil {
		return beyond, err
	}
	newest := store.ScheduledKey(st.LastDue, st.Generation)
	ofJob, _ := store.SplitSeriesID(job)
	err = r.Executions(ofJob, newest, func(key string, x *store.Execution) (more bool, _ error) { // one for each node
		if store.KeyOccurrence(key) != newest {
			return false, nil
		}
		wasLate := x.CreatedAt-x.Due > misfireAfter || x.Due <= t.keptThrough
		behind = x.HasOverlap && x.EndedAt == 0 && (wasLate || st.LastEnd > x.CreatedAt)
		return !behind, nil
	})
	return behind, err
}

// newestIsBeyondMax reports whether CatchUpMax has left out a job's newest due time. Its newest runs are late ones then.
func newestIsBeyondMax(r *store.Reader, job string, st *store.Schedule) (bool, error) {
	if st.LastRange == "" {
		return false, nil
	}
	x, err := readExecution(r, job, st.LastRange)
	return x.GetReason() == store.Reason_REASON_CATCH_UP_MAX && x.RangeTo == st.LastDue, err
}

// keepInOrder lets no run start before an older one. A job's queue goes by start times, which jitter mixes up.
func keepInOrder(runs []*raftfsm.Run) {
	for i := 1; i < len(runs); i++ {
		runs[i].StartAt = max(runs[i].StartAt, runs[i-1].StartAt)
	}
}
