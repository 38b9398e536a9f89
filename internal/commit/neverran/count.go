package neverran

import (
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// CountRuns returns how many runs a bulk repair for a period asks for when it gets a record.
func CountRuns(r *store.Reader, schedules *schedule.Cache, id string, due store.Period) (n int, _ error) {
	job, exec, _ := store.SplitID(id)
	x, err := r.Execution(job, exec)
	switch {
	case err != nil || !store.NeverRan(x) || x.ParentsDropped:
		return 0, err
	case x.Reason == store.Reason_REASON_PAUSED && x.ParentCount > 1:
		follower, err := r.Job(job)
		if follower.GetDefinition().GetFollow().GetEach() {
			return int(x.ParentCount), nil
		}
		return 1, err
	case x.RangeCount <= 1:
		return 1, nil
	}
	found, err := readRange(r, job, exec)
	if err != nil {
		return 0, err
	}
	for _, at := range dueTimesOf(schedules, job, x, found.timings) {
		if due.Has(at) && found.isWanted(at) {
			n++
		}
	}
	return n, nil
}
