package planner

import (
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// StoredJob is a job and the state of its schedule, as read by a call that is about to change the
// job.
type StoredJob struct {
	Job   *store.Job      // nil if there is none now
	State *store.Schedule // never nil; do not change it

	recorded               recordedDueTimes   // due times from Due on that already have a record
	cachedScheduleOfMissed *schedule.Schedule // what scheduleAcrossEdits returns; nil: it was not called yet
}

// noSchedule is shared by all jobs that do not exist, because the record is large.
var noSchedule = &store.Schedule{}

// ReadStoredJob reads a job and the state of its schedule. A job that does not exist, or was
// deleted, has an empty StoredJob.
//
// It also notes which of the coming due times already have a record, so that an edit or a resume does
// not record them again.
func ReadStoredJob(r *store.Reader, job string) (out StoredJob, err error) {
	out.State = noSchedule
	series := SeriesReader{Reader: r}
	rec, st, err := series.asJob(job)
	if err != nil || rec == nil {
		return out, err
	}
	return StoredJobOf(r, job, rec, st)
}

// StoredJobOf is ReadStoredJob for a job that exists, and whose two records the caller has read.
func StoredJobOf(r *store.Reader, job string, rec *store.Job, st *store.Schedule) (out StoredJob, err error) {
	out.Job = rec
	out.State = noSchedule
	if st == nil {
		return out, nil
	}
	out.State = st
	if due := out.Due(); due != 0 {
		out.recorded, err = dueTimesFiredAhead(r, job, st, due)
	}
	return out, err
}

// Due returns the next due time of the schedule, or the one at which a pause has stopped it; 0 if
// there is none.
func (stored StoredJob) Due() int64 {
	switch {
	case stored.Job == nil:
		return 0
	case stored.State.Paused:
		return stored.State.PausedDue
	}
	return stored.State.NextDue
}

// skipsDueTimes reports whether a pause skips the job's due times. Those that a pause keeps count as overdue.
func (stored StoredJob) skipsDueTimes() bool {
	return stored.State.Paused && !store.PauseKeepsOwn(stored.State, stored.Job.GetDefinition())
}

// withScheduleOfMissed returns a copy whose missed due times are counted by sched. Otherwise that
// schedule is built from the job's versions in the store.
func (stored StoredJob) withScheduleOfMissed(sched *schedule.Schedule) StoredJob {
	stored.cachedScheduleOfMissed = sched
	return stored
}

// DueTimes decides which due times of a job count when it is put, paused, resumed, deleted or
// restored: those ahead, and those that have passed without a fire.
type DueTimes struct {
	View      func(func(*store.Reader) error) error
	Schedules *schedule.Cache
	// HadJob reports whether this node has had a job in its code all along. Only a job's return calls it.
	HadJob func(job string) bool
	// Downtimes returns the periods in which this node knows that no program was running. The same holds for it.
	Downtimes func(now time.Time) []store.Period
}

// dueTimesIn returns DueTimes that read the state from r.
func dueTimesIn(r *store.Reader, schedules *schedule.Cache) *DueTimes {
	return &DueTimes{
		View: func(fn func(*store.Reader) error) error { return fn(r) }, Schedules: schedules,
	}
}

// unrecordedCountMax is how many passed due times a change of a job counts one by one. More are
// recorded as "at least so many".
const unrecordedCountMax = 1_000_000

// UnrecordedUpTo returns a span, one record for a range of due times, for those that have passed by now
// without a fire. It returns nil if there are none. They are skipped if a pause skips them, else
// missed for the reason why.
func (d *DueTimes) UnrecordedUpTo(job string, stored StoredJob, now time.Time, why store.Reason) *raftfsm.Span {
	return d.unrecordedSpan(unrecordedCountMax, job, stored, now, why)
}

// unrecordedSpan returns a span, one record for a range of due times, for those that have passed by now
// without a fire; nil if there are none. It counts at most maxCount of them. stored is the job before the
// caller changes it.
func (d *DueTimes) unrecordedSpan(maxCount uint64, job string, stored StoredJob, now time.Time, why store.Reason) *raftfsm.Span {
	first := stored.Due()
	if first == 0 || first > now.UnixNano() {
		return nil
	}
	span := &raftfsm.Span{From: first, To: first, Count: 1, Status: store.Status_STATUS_MISSED, Reason: why}
	if stored.skipsDueTimes() {
		span.Status = store.Status_STATUS_SKIPPED
		span.Reason = store.Reason_REASON_PAUSED
	}
	def := stored.Job.Definition
	if def.FixedDelay > 0 || def.Schedule == "" {
		return span // such a job has only one due time ahead
	}
	sched, err := d.scheduleOfMissed(job, stored, now)
	if err != nil {
		return span // without a schedule, only the first is known
	}
	if !sched.Due(time.Unix(0, first)) { // it was due by older time-zone data
		next, ok := sched.Next(time.Unix(0, first))
		if !ok || next.After(now) {
			return nil
		}
		span.From = next.UnixNano()
	}
	span.Count, span.To, span.More = countDue(sched, span.From, now.UnixNano(), maxCount)
	stored.recorded = stored.recorded.withoutOtherZones(sched)
	span = stored.withoutRecorded(span, sched)
	if span != nil && sched.PassedAtMove(span.From) {
		// If the read fails, the span keeps its start, and at worst counts one due time too few.
		_ = d.View(func(r *store.Reader) error { return avoidOtherZonesInSpan(r, job, span, sched, stored.State) })
	}
	return span
}

// withoutRecorded takes the due times that already have a record out of a range of missed ones (span),
// so that none is counted twice. It returns nil if none is left.
func (stored StoredJob) withoutRecorded(span *raftfsm.Span, sched *schedule.Schedule) *raftfsm.Span {
	if len(stored.recorded) == 0 {
		return span
	}
	first := int64(0)
	last := int64(0)
	for at, more := time.Unix(0, span.From), true; more && at.UnixNano() <= span.To; at, more = sched.Next(at) {
		due := at.UnixNano()
		if stored.recorded[due] == mustNotRunAgain {
			span.Count--
			continue
		}
		last = due
		if first == 0 {
			first = due
		}
	}
	if first == 0 {
		return nil
	}
	span.From = first
	span.To = last
	return span
}

// scheduleOfMissed returns the schedule by which a job's missed due times are counted. That is its
// current one, combined with the former ones if the job was edited after it missed a due time.
func (d *DueTimes) scheduleOfMissed(job string, stored StoredJob, now time.Time) (*schedule.Schedule, error) {
	if stored.cachedScheduleOfMissed != nil {
		return stored.cachedScheduleOfMissed, nil
	}
	if editedSinceDue := stored.Job.UpdatedAt >= stored.Due(); !editedSinceDue {
		return d.currentSchedule(job, stored, now)
	}
	var sched *schedule.Schedule
	err := d.View(func(r *store.Reader) (err error) {
		sched, err = scheduleAcrossEdits(r, d.Schedules, job, stored, now.UnixNano())
		return err
	})
	return sched, err
}

// AfterRestore returns what a restore has to write for a job: the range (span) of due times that have
// passed since the backup was made and do not run, and the next due time. That is 0 if there is none,
// and for a job with a fixed delay, which counts from now. r reads the backup.
func (d *DueTimes) AfterRestore(r *store.Reader, job string, rec *store.Job, st *store.Schedule, now time.Time) (*raftfsm.Span, int64, error) {
	if name, group := store.SplitSeriesID(job); group != "" {
		g, err := r.GroupSchedule(name, group)
		if err != nil {
			return nil, 0, err
		}
		rec = asJob(g, rec.Definition)
	}
	stored := StoredJob{Job: rec, State: st}
	firedAhead, err := dueTimesFiredAhead(r, job, st, stored.Due())
	if err != nil {
		return nil, 0, err
	}
	stored.recorded = firedAhead // unrecordedSpan leaves these out
	const countAll = math.MaxUint64
	def := rec.Definition
	if def.FixedDelay > 0 || def.Schedule == "" {
		return d.unrecordedSpan(countAll, job, stored, now, store.Reason_REASON_RESTORE), 0, nil
	}
	sched, err := scheduleAfterMoves(r, d.Schedules, job, stored, now.UnixNano())
	if err != nil {
		return nil, 0, err
	}
	scheduleInBackup, err := scheduleAcrossEdits(r, d.Schedules, job, stored, now.UnixNano())
	if err != nil {
		return nil, 0, err
	}
	span := d.unrecordedSpan(countAll, job, stored.withScheduleOfMissed(scheduleInBackup), now, store.Reason_REASON_RESTORE)
	if next, ok := sched.Next(now); ok {
		return span, next.UnixNano(), nil
	}
	return span, 0, nil
}
