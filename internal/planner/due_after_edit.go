package planner

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// scheduleAcrossEdits returns the schedule of a job from the due time due on. If the job was edited since
// then, the result also knows the former schedules, so that an edit runs nothing late that was never due.
//
// Example: an hourly job misses 1:00 and 2:00, and is then changed to "at 1:30 and 2:00". The result is
// due at 1:00 and 2:00. Only 2:00, which both schedules have, may still run.
func scheduleAcrossEdits(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, due, now int64) (*schedule.Schedule, error) {
	sched, err := schedules.Get(job.Definition.Schedule, id)
	editedSinceDue := due <= job.UpdatedAt && job.UpdatedAt <= now
	if err != nil || !editedSinceDue || job.Definition.FixedDelay > 0 {
		return sched, err
	}
	edits, err := scheduleEditsSince(r, schedules, id, job, sched, due)
	if err != nil {
		return nil, err
	}
	if len(edits) == 0 {
		return sched, nil
	}
	oldest := edits[len(edits)-1]
	combined := oldest.before
	for _, edit := range slices.Backward(edits) {
		combined = edit.after.WithFormer(combined, time.Unix(0, edit.at))
	}
	return combined, nil
}

// A scheduleEdit says when a job got another schedule.
type scheduleEdit struct {
	at            int64
	before, after *schedule.Schedule
}

// scheduleEditsSince returns the edits that have changed a job's schedule at or after the time due,
// newest first. It walks back through the job's versions, and compares each with the one after it.
func scheduleEditsSince(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, current *schedule.Schedule, due int64) ([]scheduleEdit, error) {
	var edits []scheduleEdit
	after, spec, replacedAt := current, job.Definition.Schedule, job.UpdatedAt
	for n := job.Version - 1; n > 0 && due <= replacedAt; n-- {
		v, err := r.Version(id, n)
		if err != nil {
			return nil, err
		}
		if v == nil || v.Deleted || v.Generation != job.Generation || v.Definition.FixedDelay > 0 || v.Definition.Schedule == "" {
			break // from here back, this job has no due times to compare
		}
		if v.Definition.Schedule != spec {
			spec = v.Definition.Schedule
			before, err := schedules.Get(spec, id)
			if err != nil {
				break // its earlier due times are not known any more
			}
			edits = append(edits, scheduleEdit{at: replacedAt, before: before, after: after})
			after = before
		}
		replacedAt = v.At
	}
	return edits, nil //nolint:nilerr // a former schedule that is not valid only ends the list
}

// latestSharedDue returns the last missed due time that a job's schedule has both before and after an
// edit. combined knows both schedules. If they share none, the result lies before all missed due times,
// so that none of them counts as the latest.
func latestSharedDue(combined *schedule.Schedule, firstMissed, now int64) int64 {
	last, ok := combined.Last(time.Unix(0, firstMissed), time.Unix(0, now))
	if !ok {
		return firstMissed - 1
	}
	return last.UnixNano()
}

// runsLateAfterEdit decides whether a due time still runs that passed before the schedule was edited.
// A time that the new schedule lacks never runs. One that is on time, or a fixed date, always runs. For
// the rest, the misfire policy's decision (policyReason, policyRuns) stands.
func runsLateAfterEdit(sched *schedule.Schedule, st *store.Schedule, due, now int64, policyReason store.Reason, policyRuns bool) (whyNot store.Reason, runs bool) {
	if inNewSchedule := sched.Counts(time.Unix(0, due)); !inNewSchedule {
		return store.Reason_REASON_EDIT, false
	}
	partOfBacklog := due != st.NextDue || st.CatchingUp // earlier due times have passed, too
	onTime := now-due <= misfireAfter && !partOfBacklog
	fixedDate := sched.Is(schedule.KindAt)
	return policyReason, policyRuns || onTime || fixedDate
}
