package planner

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// AfterReturn is AfterPut for a job of the program's code. If Chronos has retired or removed the job, it returns as the
// same job. Unless its absence was an outage, it skips the due times up to the last one at which a program was running.
// LateAfterReturn finds those among them that still have to run.
func (d *DueTimes) AfterReturn(job string, def *store.Definition, old StoredJob, startOver bool, now time.Time) (DueAfterPut, error) {
	var from uint64
	if old.Job == nil || store.IsRetired(old.Job.Definition) {
		err := d.View(func(r *store.Reader) error {
			rec, st, err := readAbsent(r, job)
			if rec == nil {
				return err
			}
			from = rec.Version
			old, err = d.beforeRetirement(r, job, rec, st)
			return err
		})
		if err != nil {
			return DueAfterPut{}, err
		}
	}
	if from == 0 {
		return d.AfterPut(job, def, old, startOver, now)
	}
	if d.wasOutage(job, old) {
		due, err := d.AfterPut(job, def, old, startOver, now)
		due.ReturnsFrom = from
		return due, err
	}
	through, err := d.lastDueWhileRunning(job, old, now)
	if err != nil {
		return DueAfterPut{}, err
	}
	if late, err := d.LateAfterReturn(job, def, now); err != nil {
		return DueAfterPut{}, err
	} else if late.recordsAll {
		through = now.UnixNano()
	}
	skipped, old, err := d.skipAbsence(job, old, through, now)
	if err != nil {
		return DueAfterPut{}, err
	}
	due, err := d.AfterPut(job, def, old, startOver, now)
	due.Missed = joinSpans(skipped, due.Missed)
	due.ReturnsFrom = from
	return due, err
}

// wasOutage reports whether a job is absent only because this node was down, so that its misfire policy applies. The return
// can end a pause that failures have caused, and the due times that a pause skips never run late.
func (d *DueTimes) wasOutage(id string, job StoredJob) bool {
	return d.HadJob(id) && !job.skipsAfterFailures()
}

// skipsAfterFailures reports whether failures have paused a job, and that pause skips its due times.
func (stored StoredJob) skipsAfterFailures() bool {
	return stored.State.SelfPausedFrom != 0 && !store.PauseKeepsOwn(stored.State, stored.Job.GetDefinition())
}

// joinSpans adds the later due times that an edit has left out to the skipped ones, because a Put has one span. Either may
// be nil.
func joinSpans(skipped, later *raftfsm.Span) *raftfsm.Span {
	if skipped == nil || later == nil {
		return cmp.Or(skipped, later)
	}
	skipped.To = later.To
	skipped.Count += later.Count
	skipped.More = skipped.More || later.More
	return skipped
}

// skipAbsence returns the due times from a job's retirement through some time, and the job once it has skipped them.
func (d *DueTimes) skipAbsence(id string, job StoredJob, through int64, now time.Time) (skipped *raftfsm.Span, _ StoredJob, _ error) {
	if job.Due() == 0 || job.Due() > through {
		return nil, job, nil
	}
	sched, err := d.currentSchedule(id, job, now)
	if err != nil {
		return nil, job, err
	}
	paused := job
	paused.State = proto.CloneOf(job.State)
	paused.State.Paused = true
	skipped = d.UnrecordedUpTo(id, paused, time.Unix(0, through), store.Reason_REASON_PAUSED)
	if skipped != nil { // also if a pause would keep them
		skipped.Status = store.Status_STATUS_SKIPPED
	}
	if job.Job.Definition.FixedDelay > 0 { // it counts from the return
		through = now.UnixNano()
	}
	job.State = proto.CloneOf(job.State)
	job.State.NextDue = nextAfter(sched, through)
	job.State.PausedDue = job.State.NextDue
	job.State.LastDue = max(job.State.LastDue, skipped.GetTo())
	return skipped, job, nil
}

// readAbsent reads a job that is retired or has removed itself. For any other, it returns nil.
func readAbsent(r *store.Reader, id string) (*store.Job, *store.Schedule, error) {
	rec, err := r.Job(id)
	if rec == nil {
		return nil, nil, err
	}
	st, err := r.Schedule(id)
	if st == nil || (!st.RemovedByItself && !store.IsRetired(rec.Definition)) {
		return nil, nil, err
	}
	return rec, st, nil
}

// beforeRetirement returns an absent job as if its program had only stopped at the retirement. A job that has removed
// itself at the end of its schedule has nothing to continue, and is returned as one that does not exist.
func (d *DueTimes) beforeRetirement(r *store.Reader, id string, rec *store.Job, st *store.Schedule) (StoredJob, error) {
	n := rec.Version
	retiredAt := int64(0)
	v, err := r.Version(id, n)
	for v != nil && store.IsAbsence(v) {
		if !v.Deleted {
			retiredAt = v.At
		}
		n--
		v, err = r.Version(id, n)
	}
	if v.GetGeneration() != rec.Generation || retiredAt == 0 {
		return StoredJob{State: noSchedule}, err
	}
	st = proto.CloneOf(st)
	st.Paused = st.Paused || st.WasPaused
	delayAwaitsRun := v.Definition.FixedDelay > 0 && st.Active > 0
	if v.Definition.Schedule != "" && !delayAwaitsRun && !maxRunsUsedUp(v.Definition, st) {
		if sched, invalid := d.Schedules.Get(v.Definition.Schedule, id); invalid == nil {
			st.NextDue = nextAfter(sched, retiredAt)
			if delay := v.Definition.FixedDelay; delay > 0 && !st.Paused {
				st.NextDue = nextAfter(sched, delayBegan(rec, st, delay, retiredAt))
			}
			st.PausedDue = st.NextDue
			st.Exhausted = st.NextDue == 0
		}
	}
	return StoredJobOf(r, id, &store.Job{Generation: rec.Generation, Version: n, CreatedAt: rec.CreatedAt, UpdatedAt: v.At, Definition: v.Definition}, st)
}

// delayBegan returns when the fixed delay began that a retirement has interrupted. If it began anew, each short command
// would postpone the run. The retirement has cleared its end, so this goes by the last run.
func delayBegan(rec *store.Job, st *store.Schedule, delay, retiredAt int64) int64 {
	if began := max(rec.CreatedAt, st.LastDue, st.LastEnd); began <= retiredAt && retiredAt < began+delay {
		return began
	}
	return retiredAt
}

// afterReturn lets the absence of a job from the program's code count as an outage for the due times that its return has
// not skipped: those of its groups, and its own at which no program was running.
func (t present) afterReturn(ofJob *store.Schedule) present {
	t.outageEnd = max(t.outageEnd, min(ofJob.ReturnedAt, t.now))
	return t
}
