package neverran

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// A dueRange is the record of a range, with what decides about its due times.
type dueRange struct {
	record     *store.Execution
	timings    []*store.Timing      // since its first due time, newest first
	schedule   *store.GroupSchedule // nil for a job's own
	end        scheduleend.End
	backfilled ledger.Backfilled
	runsEach   int // the most executions that one due time gets
}

// readRange reads a record, and the other fields if that is for due times.
func readRange(r *store.Reader, job, exec string) (out dueRange, err error) {
	x, err := r.Execution(job, exec)
	out.record = x
	if x == nil || x.Origin != store.Origin_ORIGIN_SCHEDULE {
		return out, err
	}
	if out.schedule, err = r.GroupSchedule(job, x.Group); err != nil {
		return out, err
	}
	if out.end, err = scheduleend.Read(r, job, x.Group); err != nil {
		return out, err
	}
	if out.backfilled, err = ledger.ReadBackfilled(r, job, x); err != nil {
		return out, err
	}
	if out.runsEach, err = countTargets(r, job); err != nil {
		return out, err
	}
	switch {
	case x.RangeTimings != nil: // records of formats 1 to 7 have none
		out.timings = x.RangeTimings
	case x.Group != "":
		out.timings = store.GroupTimings(out.schedule, x.Due)
	default:
		out.timings, err = r.JobTimings(job, x.Due)
	}
	return out, err
}

// countTargets returns on how many nodes a due time of a job may run.
func countTargets(r *store.Reader, job string) (n int, err error) {
	rec, err := r.Job(job)
	if rec.GetDefinition().GetEveryNode() {
		err = r.Sessions(func(string, *store.Session) (bool, error) {
			n++
			return true, nil
		})
	}
	return max(n, 1), err
}

func (d dueRange) isOpen(due int64) bool {
	return !d.backfilled.Has(due) && !store.IsAfterEnd(d.schedule, due)
}

// isWanted reports whether a bulk repair runs a due time.
func (d dueRange) isWanted(due int64) bool { return d.isOpen(due) && !d.end.Excludes(due) }

// dueTimesOf lists the due times of a range. A schedule counts only if it gives the range's number of due times, and ends
// where the range ends. The result is nil if none does, as after new rules for its time zone.
func dueTimesOf(schedules *schedule.Cache, job string, x *store.Execution, timings []*store.Timing) []int64 {
	var alone []*schedule.Schedule // newest first
	var acrossEdits *schedule.Schedule
	for i, t := range slices.Backward(timings) {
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
