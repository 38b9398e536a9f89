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
		return next != 0 && x.Due <= next
	})
	return next, err
}

// dueTimesWithRecord returns the due times from first up to now that have a record although the
// schedule has not reached them: the schedule was moved back after an edit, or after the clock was
// set back. The value is false for those that may still run, because a clock that ran ahead has
// recorded them as missed.
func dueTimesWithRecord(r *store.Reader, sched *schedule.Schedule, job string, st *store.Schedule, first, now int64) (recordedDueTimes, error) {
	if st.LastDue-first <= aheadMax { // at most an edit has moved the schedule back
		return dueTimesWithRecordAhead(r, job, st, first)
	}
	out := recordedDueTimes{}
	err := scheduledRecords(r, job, st.Generation, "", func(_ string, x *store.Execution) bool {
		endedByFastClock := x.EndedAt > now+clockSlack
		final := hasRun(x) || !endedByFastClock
		// One record can stand for a range of due times. Note each of them between first and now.
		due := max(x.Due, first)
		if !sched.Due(time.Unix(0, due)) {
			due = nextAfter(sched, due)
		}
		last := min(max(x.Due, x.RangeTo), now)
		for ; due != 0 && due <= last && len(out) < 2*missedPerFireMax; due = nextAfter(sched, due) {
			out[due] = out[due] || final
		}
		return x.Due <= now
	})
	return out, err
}

// resumeAt returns the due time at which a late schedule continues. Usually that is its next one.
// There are two exceptions:
//
//   - The job was edited while the clock was behind. Then the next due time lies far before the
//     newest that the job has reached. Due times before the oldest record are done, even if
//     retention has removed their records.
//   - The clock was not set when the job was created. Then the schedule continues from now.
func resumeAt(r *store.Reader, job string, st *store.Schedule, now int64) (int64, error) {
	movedFarBack := st.LastDue-st.NextDue > clockSlack
	if !movedFarBack {
		if st.NextDue < earliestValidTime && st.LastDue < earliestValidTime && now >= earliestValidTime {
			return now, nil // the clock was not set
		}
		return st.NextDue, nil
	}
	oldest := int64(0) // due time of the oldest record, apart from those of a clock that ran ahead
	err := scheduledRecords(r, job, st.Generation, "", func(_ string, x *store.Execution) bool {
		if x.Due <= now && x.CreatedAt <= now+clockSlack {
			oldest = x.Due
		}
		return oldest == 0 && x.Due <= now
	})
	if oldest == 0 && st.LastDue <= now { // no such record is left
		oldest = st.LastDue + 1
	}
	return max(oldest, st.NextDue), err
}

// firstWithoutRecord returns the first time from due on that has no record. After the clock was set
// back, a job with a fixed delay may be due at the very time of an earlier execution. With that
// record in the way nothing would run, and the job would wait for an end that never comes.
func firstWithoutRecord(r *store.Reader, job string, st *store.Schedule, due int64) (int64, error) {
	for ; due <= st.LastDue; due++ {
		x, err := r.Execution(job, store.ScheduledKey(due, st.Generation))
		if err != nil || x == nil {
			return due, err
		}
	}
	return due, nil
}
