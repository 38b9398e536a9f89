package makeup

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// timingsOf returns the timings that a series has had since the first due time of a range, newest first. A record from
// below feature level 8 does not have them itself.
func timingsOf(r *store.Reader, job string, x *store.Execution) ([]*store.Timing, error) {
	switch {
	case x.RangeTimings != nil:
		return x.RangeTimings, nil
	case x.Group == "":
		return r.JobTimings(job, x.Due)
	}
	g, err := r.GroupSchedule(job, x.Group)
	return store.GroupTimings(g, x.Due), err
}

// dueTimesOf lists the due times of a range. A schedule counts only if it gives the range's number of due times, and ends
// where the range ends. The result is nil if none does, as after new rules for its time zone.
func dueTimesOf(schedules *schedule.Cache, job string, x *store.Execution, timings []*store.Timing) []int64 {
	var alone []*schedule.Schedule // newest first
	var acrossEdits *schedule.Schedule
	for i := len(timings) - 1; i >= 0; i-- {
		t := timings[i]
		if t.FixedDelay > 0 && (i == 0 || timings[i-1].Since >= x.RangeTo) && t.Since <= x.Due {
			return []int64{x.RangeTo} // its later due times would have depended on the run of the first
		}
		sched, invalid := schedules.Get(t.Schedule, store.SeriesID(job, x.Group))
		if invalid != nil || t.Schedule == "" || t.FixedDelay > 0 {
			continue
		}
		alone = append([]*schedule.Schedule{sched}, alone...)
		if acrossEdits != nil {
			sched = sched.WithFormer(acrossEdits, time.Unix(0, t.Since))
		}
		acrossEdits = sched
	}
	if acrossEdits == nil {
		return nil
	}
	// A move to another zone also converts due times that have passed, so each schedule may apply alone.
	for _, sched := range append([]*schedule.Schedule{acrossEdits}, alone...) {
		if due := listIfMatching(sched, x, func(time.Time) bool { return true }); due != nil {
			return due
		}
	}
	// After a long outage, the due times that an edit has removed and those that it has kept have overlapping ranges.
	wereRemoved := x.Reason == store.Reason_REASON_EDIT
	return listIfMatching(acrossEdits, x, func(at time.Time) bool { return acrossEdits.Counts(at) != wereRemoved })
}

// listIfMatching returns the due times of a schedule that belong to a range, nil if they cannot be those of the record.
func listIfMatching(sched *schedule.Schedule, x *store.Execution, belongs func(time.Time) bool) (due []int64) {
	at, ok := sched.Next(time.Unix(0, x.Due-1))
	for ; ok && at.UnixNano() <= x.RangeTo && uint64(len(due)) <= x.RangeCount; at, ok = sched.Next(at) {
		if belongs(at) {
			due = append(due, at.UnixNano())
		}
	}
	if uint64(len(due)) != x.RangeCount || due[len(due)-1] != x.RangeTo {
		return nil
	}
	return due
}
