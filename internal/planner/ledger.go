package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// hasRun reports whether a record is of an execution that has run, or may still run. All other
// records only say why nothing ran at a due time. A run that somebody has skipped counts as one
// that has run, so it stays skipped when the clock is corrected.
func hasRun(x *store.Execution) bool {
	if x.Reason == store.Reason_REASON_REQUEST { // a caller asked for this end
		return true
	}
	switch x.Status {
	case store.Status_STATUS_MISSED, store.Status_STATUS_SKIPPED, store.Status_STATUS_DROPPED:
		return false
	}
	return true
}

// isScheduled reports whether the record x, stored under key, is for a due time of the job's
// schedule. Triggers and backfills are not. Nor are records of another generation: of a deleted job
// that had the same ID.
func isScheduled(key string, x *store.Execution, generation uint64) bool {
	return store.KeyOccurrence(key) == store.ScheduledKey(x.Due, generation)
}

// scheduledRecords calls fn with the records of a job's due times, starting at the key from. It
// leaves out triggers and backfills.
func scheduledRecords(r *store.Reader, job string, generation uint64, from string, fn func(key string, x *store.Execution) bool) error {
	return r.Executions(job, from, func(key string, x *store.Execution) (bool, error) {
		if !isScheduled(key, x, generation) {
			return true, nil
		}
		return fn(key, x), nil
	})
}

// nextNotRun returns the first due time later than after whose execution has not run, 0 if there is
// none. After a clock ran ahead, due times that are still to come may have run already.
func nextNotRun(r *store.Reader, sched *schedule.Schedule, job string, st *store.Schedule, after int64) (int64, error) {
	next := nextAfter(sched, after)
	if next == 0 || st.LastDue < next { // no record is that late
		return next, nil
	}
	err := scheduledRecords(r, job, st.Generation, store.KeyFloor(next), func(_ string, x *store.Execution) bool {
		if x.Due == next && hasRun(x) {
			next = nextAfter(sched, next)
		}
		return next != 0 && x.Due <= next // records come by due time: past next, none can match
	})
	return next, err
}

// dueTimesWithRecord returns the due times from first up to now that already have a record, so that a
// catch-up does not repeat them. They exist if an edit or a clock correction has moved the schedule
// back. True means that the record stays. False means that a clock that ran ahead has recorded the time
// as missed, so it may still run.
func dueTimesWithRecord(r *store.Reader, sched *schedule.Schedule, job string, st *store.Schedule, first, now int64) (recordedDueTimes, error) {
	movedBackBy := st.LastDue - first     // LastDue is the newest due time on record
	if movedBackBy <= committedAheadMax { // as little as an edit causes: a short scan is enough
		return dueTimesWithRecordAhead(r, job, st, first)
	}
	out := recordedDueTimes{}
	err := scheduledRecords(r, job, st.Generation, "", func(_ string, x *store.Execution) bool {
		endedByFastClock := x.EndedAt > now+clockSlack
		recordStays := hasRun(x) || !endedByFastClock
		// One record can stand for a range of due times. Note each of them between first and now.
		due := max(x.Due, first)
		if !sched.Due(time.Unix(0, due)) {
			due = nextAfter(sched, due)
		}
		last := min(max(x.Due, x.RangeTo), now)
		const enoughForOneFire = 2 * missedPerFireMax
		for ; due != 0 && due <= last && len(out) < enoughForOneFire; due = nextAfter(sched, due) {
			out[due] = out[due] || recordStays // ranges may overlap
		}
		return x.Due <= now
	})
	return out, err
}

// firstValidDue returns the time from which a late job's due times count. Usually that is its next
// due time. But a clock that was behind may have set that far too early, and the job must not catch
// up from there.
func firstValidDue(r *store.Reader, job string, st *store.Schedule, now int64) (int64, error) {
	// LastDue is the newest due time on record, and normally lies before NextDue.
	movedFarBack := st.LastDue-st.NextDue > clockSlack // for example by an edit while the clock was behind
	if movedFarBack {
		return skipRemovedHistory(r, job, st, now)
	}
	createdByUnsetClock := st.NextDue < earliestValidTime && st.LastDue < earliestValidTime
	if createdByUnsetClock && now >= earliestValidTime {
		return now, nil
	}
	return st.NextDue, nil
}

// skipRemovedHistory returns where a job begins to catch up after a clock that was behind has set its
// next due time far back. That is never before the job's oldest record. Only a record keeps a due time
// from running twice, and retention may have removed the earlier ones.
func skipRemovedHistory(r *store.Reader, job string, st *store.Schedule, now int64) (int64, error) {
	oldest := int64(0) // due time of the oldest record, apart from those of a clock that ran ahead
	err := scheduledRecords(r, job, st.Generation, "", func(_ string, x *store.Execution) bool {
		if x.Due <= now && x.CreatedAt <= now+clockSlack {
			oldest = x.Due
		}
		return oldest == 0 && x.Due <= now
	})
	if oldest == 0 && st.LastDue <= now { // no such record is left
		oldest = st.LastDue + 1 // just after the newest due time that ever had one
	}
	return max(oldest, st.NextDue), err
}

// firstWithoutRecord returns the first time from due on that has no record. After the clock was set
// back, a job with a fixed delay may be due at the very time of an earlier execution. With that
// record in the way nothing would run, and the job would wait for an end that never comes.
func firstWithoutRecord(r *store.Reader, job string, st *store.Schedule, due int64) (int64, error) {
	for ; due <= st.LastDue; due++ { // in nanoseconds; no record is later than LastDue
		x, err := r.Execution(job, store.ScheduledKey(due, st.Generation))
		if err != nil || x == nil {
			return due, err
		}
	}
	return due, nil
}
