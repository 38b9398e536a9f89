package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// wasPassedOver reports whether a record is for a due time that was missed, skipped or dropped, other than
// at a user's request. It matters after the clock is set back: such a due time may come again, and may
// then run.
func wasPassedOver(x *store.Execution) bool {
	switch x.Status {
	case store.Status_STATUS_MISSED, store.Status_STATUS_SKIPPED, store.Status_STATUS_DROPPED:
		return x.Reason != store.Reason_REASON_REQUEST
	}
	return false
}

// isScheduled reports whether the record x, stored under key, is for a due time of the job's
// schedule. Triggers and backfills are not. Nor are records of another generation: of a deleted job
// that had the same ID.
func isScheduled(key string, x *store.Execution, generation uint64) bool {
	return store.KeyOccurrence(key) == store.ScheduledKey(x.Due, generation)
}

// scheduledRecords calls fn with the records of a job's due times, from a due time on. It
// leaves out triggers and backfills.
func scheduledRecords(r *store.Reader, job string, generation uint64, from int64, fn func(*store.Execution) (more bool)) error {
	return eachExecution(r, job, from, func(key string, x *store.Execution) (bool, error) {
		if !isScheduled(key, x, generation) {
			return true, nil
		}
		return fn(x), nil
	})
}

// nextNotRun returns the first due time later than after whose execution has not run, 0 if there is
// none. After a clock ran ahead, due times that are still to come may have run already.
func nextNotRun(r *store.Reader, sched *schedule.Schedule, job string, st *store.Schedule, after int64) (int64, error) {
	next := nextAfter(sched, after)
	if next == 0 || st.LastDue < next { // no record is that late
		return next, nil
	}
	err := scheduledRecords(r, job, st.Generation, next, func(x *store.Execution) bool {
		if x.Due == next && !wasPassedOver(x) {
			next = nextAfter(sched, next)
		}
		return next != 0 && x.Due <= next // records come by due time: past next, none can match
	})
	return next, err
}

// dueTimesWithRecord returns the due times from first up to now that already have a record, and whether each
// may still run. Such records exist after an edit or a clock correction has moved the schedule back.
func dueTimesWithRecord(r *store.Reader, sched *schedule.Schedule, job string, st *store.Schedule, first, now int64) (recordedDueTimes, error) {
	movedBackBy := st.LastDue - first // LastDue is the newest due time on record
	if movedBackBy <= firedAheadMax { // as little as an edit causes: a short scan is enough
		return dueTimesFiredAhead(r, job, st, first)
	}
	out := recordedDueTimes{}
	err := scheduledRecords(r, job, st.Generation, minTime, func(x *store.Execution) bool {
		writtenByFastClock := x.EndedAt > now+clockSlack
		kind := mustNotRunAgain
		if writtenByFastClock && wasPassedOver(x) {
			kind = wronglyMissed
		}
		last := max(x.Due, x.RangeTo) // one record can stand for a range of due times
		out.addRange(sched, max(x.Due, first), min(last, now), kind)
		return x.Due <= now
	})
	return out, err
}

// addRange notes that the due times of sched from first to last have a record already. kind says whether a
// catch-up may still run them. If two records cover one due time, mustNotRunAgain wins, so that nothing
// runs twice. The size of the map is limited, because a range can have millions of due times.
func (records recordedDueTimes) addRange(sched *schedule.Schedule, first, last int64, kind recordKind) {
	due := first
	if !sched.Due(time.Unix(0, due)) {
		due = nextAfter(sched, due)
	}
	const enoughForOneFire = 2 * missedPerFireMax // what one Fire command handles, with a margin
	for ; due != 0 && due <= last && len(records) < enoughForOneFire; due = nextAfter(sched, due) {
		if records[due] != mustNotRunAgain {
			records[due] = kind
		}
	}
}

// firstValidDue returns the time from which a late job's due times count. Usually that is its next
// due time. But a clock that was behind may have set that far too early, and the job must not catch
// up from there.
func firstValidDue(r *store.Reader, job string, st *store.Schedule, now int64) (int64, error) {
	// LastDue is the newest due time on record, and normally lies before NextDue.
	movedFarBack := st.LastDue-st.NextDue > clockSlack // for example by an edit while the clock was behind
	if movedFarBack {                                  // due times that have run already must not run twice
		return earliestSafeCatchUp(r, job, st, now)
	}
	createdByUnsetClock := st.NextDue < earliestValidTime && st.LastDue < earliestValidTime
	if createdByUnsetClock && now >= earliestValidTime {
		return now, nil
	}
	return st.NextDue, nil
}

// earliestSafeCatchUp returns the time from which a job may catch up after its next due time was set far
// back. Only a record keeps a due time from running twice, and retention removes old records. So the job
// begins no earlier than its oldest record or, if none is left, after the last due time that it has
// handled.
func earliestSafeCatchUp(r *store.Reader, job string, st *store.Schedule, now int64) (int64, error) {
	safeFrom, err := oldestRecordedDue(r, job, st, now)
	noRecordLeft := safeFrom == 0
	lastHandledDue := st.LastDue
	// A lastHandledDue in the future comes from a wrong clock and sets no limit. Without a record,
	// safeFrom then stays 0, and the result is st.NextDue.
	if noRecordLeft && lastHandledDue <= now {
		safeFrom = lastHandledDue + 1
	}
	return max(safeFrom, st.NextDue), err
}

// oldestRecordedDue returns the oldest due time up to now for which a job has a record, 0 if there is
// none. It ignores records whose creation time is in the future: they were written while a clock ran
// ahead.
func oldestRecordedDue(r *store.Reader, job string, st *store.Schedule, now int64) (oldest int64, err error) {
	err = scheduledRecords(r, job, st.Generation, minTime, func(x *store.Execution) (more bool) {
		if x.Due > now {
			return false
		}
		if writtenByFastClock := x.CreatedAt > now+clockSlack; !writtenByFastClock {
			oldest = x.Due
		}
		return oldest == 0
	})
	return oldest, err
}

// firstWithoutRecord returns the first time from due on that has no record. After the clock was set
// back, a job with a fixed delay may be due at the very time of an earlier execution. With that
// record in the way nothing would run, and the job would wait for an end that never comes.
func firstWithoutRecord(r *store.Reader, job string, st *store.Schedule, due int64) (int64, error) {
	for ; due <= st.LastDue; due++ { // in nanoseconds; no record is later than LastDue
		x, err := readExecution(r, job, store.ScheduledKey(due, st.Generation))
		if err != nil || x == nil {
			return due, err
		}
	}
	return due, nil
}

// recordedDueTimes are due times of a job that have a record although its schedule has not reached them.
type recordedDueTimes map[int64]recordKind

// recordKind says whether a due time has a record, and whether it may still run.
type recordKind uint8

const (
	noRecord      recordKind = iota
	wronglyMissed            // a fast clock has recorded it as missed, so it may still run
	mustNotRunAgain
)

// firedAheadMax is how far after a job's next due time its records may lie. An edit sets the schedule
// back to the time of the edit. Executions that were fired ahead of that, and have begun, stay.
const firedAheadMax = int64(5 * time.Second)

// dueTimesFiredAhead returns the due times in the few seconds from first on that already have a record. Runs
// are committed shortly before they are due, so an edit can set a job back to a due time that has its run.
func dueTimesFiredAhead(r *store.Reader, job string, st *store.Schedule, first int64) (recordedDueTimes, error) {
	if st.LastDue < first { // no record is that late; saves a scan for each job after an outage
		return nil, nil
	}
	var out recordedDueTimes
	err := eachExecution(r, job, first, func(key string, x *store.Execution) (bool, error) {
		if x.Due > first+firedAheadMax { // nothing is committed that far ahead
			return false, nil
		}
		if isScheduled(key, x, st.Generation) {
			if out == nil {
				out = recordedDueTimes{}
			}
			out[x.Due] = mustNotRunAgain
		}
		return true, nil
	})
	return out, err
}
