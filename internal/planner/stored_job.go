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

	recorded    recordedDueTimes   // due times from Due on that already have a record
	acrossEdits *schedule.Schedule // what scheduleAcrossEdits returns; nil: it was not called yet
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
	rec, err := r.Job(job)
	if err != nil || rec == nil || rec.Deleted {
		return out, err
	}
	out.Job = rec
	st, err := r.Schedule(job)
	if err != nil || st == nil {
		return out, err
	}
	out.State = st
	if due := out.Due(); due != 0 {
		out.recorded, err = dueTimesWithRecordAhead(r, job, st, due)
	}
	return out, err
}

// Due returns the next due time of the schedule, or the one at which a pause has stopped it; 0 if
// there is none.
func (old StoredJob) Due() int64 {
	switch {
	case old.Job == nil:
		return 0
	case old.State.Paused:
		return old.State.PausedDue
	}
	return old.State.NextDue
}

// DueTimes decides which due times of a job count when it is put, paused, resumed, deleted or
// restored: those ahead, and those that have passed without a fire.
type DueTimes struct {
	View      func(func(*store.Reader) error) error
	Schedules *schedule.Cache
	Level     func() uint32 // feature level in use
}

// passedMax is how many passed due times a change of a job counts one by one. More are
// recorded as "at least so many".
const passedMax = 1_000_000

// UnrecordedUpTo returns a span, one record for a range of due times, for those that have passed by now
// without a fire. It returns nil if there are none. They are skipped if the job is paused, else
// missed for the reason why.
func (d *DueTimes) UnrecordedUpTo(job string, old StoredJob, now time.Time, why store.Reason) *raftfsm.Span {
	return d.passedUpTo(passedMax, job, old, now, why)
}

// passedUpTo returns a span, one record for a range of due times, for those that have passed by now
// without a fire; nil if there are none. It counts at most limit of them. old is the job before the
// caller changes it.
func (d *DueTimes) passedUpTo(limit uint64, job string, old StoredJob, now time.Time, why store.Reason) *raftfsm.Span {
	first := old.Due()
	if first == 0 || first > now.UnixNano() {
		return nil
	}
	span := &raftfsm.Span{From: first, To: first, Count: 1, Status: store.Status_STATUS_MISSED, Reason: why}
	if old.State.Paused {
		span.Status, span.Reason = store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED
	}
	def := old.Job.Definition
	if def.FixedDelay > 0 || def.Schedule == "" {
		return span // such a job has only one due time ahead
	}
	sched, err := d.scheduleAcrossEditsOf(job, old, now)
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
	span.Count, span.To, span.More = countDue(sched, span.From, now.UnixNano(), limit)
	return old.withoutRecorded(span, sched)
}

// withoutRecorded takes the due times that already have a record out of a range of missed ones (span),
// so that none is counted twice. It returns nil if none is left.
func (old StoredJob) withoutRecorded(span *raftfsm.Span, sched *schedule.Schedule) *raftfsm.Span {
	if len(old.recorded) == 0 {
		return span
	}
	first, last := int64(0), int64(0)
	for at, more := time.Unix(0, span.From), true; more && at.UnixNano() <= span.To; at, more = sched.Next(at) {
		due := at.UnixNano()
		if old.recorded[due] {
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
	span.From, span.To = first, last
	return span
}

// scheduleAcrossEditsOf returns the schedule that says which missed due times of a job still count. That
// is the job's own, unless the job was edited after it missed one. Only then are its earlier versions
// read.
func (d *DueTimes) scheduleAcrossEditsOf(job string, old StoredJob, now time.Time) (*schedule.Schedule, error) {
	if old.acrossEdits != nil { // computed before
		return old.acrossEdits, nil
	}
	if old.Due() > old.Job.UpdatedAt {
		return d.Schedules.Get(old.Job.Definition.Schedule, job)
	}
	var sched *schedule.Schedule
	err := d.View(func(r *store.Reader) (err error) {
		sched, err = scheduleAcrossEdits(r, d.Schedules, job, old.Job, old.Due(), now.UnixNano())
		return err
	})
	return sched, err
}

// AfterRestore returns what a restore has to write for a job: the range (span) of due times that have
// passed since the backup was made and do not run, and the next due time. That is 0 if there is none,
// and for a job with a fixed delay, which counts from now. r reads the backup.
func (d *DueTimes) AfterRestore(r *store.Reader, job string, rec *store.Job, st *store.Schedule, now time.Time) (*raftfsm.Span, int64, error) {
	old := StoredJob{Job: rec, State: st}
	var err error
	if old.recorded, err = dueTimesWithRecordAhead(r, job, st, old.Due()); err != nil {
		return nil, 0, err
	}
	def := rec.Definition
	if def.FixedDelay > 0 || def.Schedule == "" {
		return d.UnrecordedUpTo(job, old, now, store.Reason_REASON_RESTORE), 0, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return nil, 0, err
	}
	// Read the earlier versions from the backup now. Otherwise passedUpTo would look for them in the store.
	if old.acrossEdits, err = scheduleAcrossEdits(r, d.Schedules, job, rec, old.Due(), now.UnixNano()); err != nil {
		return nil, 0, err
	}
	const countAll = math.MaxUint64
	span := d.passedUpTo(countAll, job, old, now, store.Reason_REASON_RESTORE)
	if next, ok := sched.Next(now); ok {
		return span, next.UnixNano(), nil
	}
	return span, 0, nil
}
