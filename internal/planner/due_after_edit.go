package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// scheduleAcrossEdits returns the schedule that says which due times of a job count, from its next due
// time on. Normally that is the job's schedule.
//
// If the job was edited after that due time, some missed due times are of the former schedule. They
// count only if the new schedule has them, too. So an edit runs nothing late that was never due.
func scheduleAcrossEdits(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, due, now int64) (*schedule.Schedule, error) {
	sched, err := schedules.Get(job.Definition.Schedule, id)
	editedSinceDue := due <= job.UpdatedAt && job.UpdatedAt <= now
	if err != nil || !editedSinceDue || job.Definition.FixedDelay > 0 {
		return sched, err
	}
	edits, err := scheduleEditsSince(r, schedules, id, job, due)
	if err != nil {
		return nil, err
	}
	if len(edits) == 0 {
		return sched, nil
	}
	// Begin with the oldest schedule, and let each newer one replace it at the time of its edit.
	out := edits[len(edits)-1].former
	for i := len(edits) - 1; i >= 0; i-- {
		next := sched
		if i > 0 {
			next = edits[i-1].former
		}
		out = next.WithFormer(out, time.Unix(0, edits[i].at))
	}
	return out, nil
}

// A scheduleEdit says when a job got another schedule, and which one it had until then.
type scheduleEdit struct {
	at     int64
	former *schedule.Schedule
}

// scheduleEditsSince returns the edits that have changed a job's schedule at or after the time due,
// newest first. It walks back through the job's versions, and compares each with the one after it.
func scheduleEditsSince(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, due int64) ([]scheduleEdit, error) {
	var edits []scheduleEdit
	spec, replacedAt := job.Definition.Schedule, job.UpdatedAt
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
			former, err := schedules.Get(spec, id)
			if err != nil {
				break // its earlier due times are not known any more
			}
			edits = append(edits, scheduleEdit{replacedAt, former})
		}
		replacedAt = v.At
	}
	return edits, nil //nolint:nilerr // a former schedule that is not valid only ends the list
}

// latestSharedDue picks the due time to run for the misfire policy "latest", if the schedule was edited
// after the job missed due. sched then combines the old and the new schedule, and the result is the
// last time up to now that both have. It returns 0 for other policies, and without such an edit.
func latestSharedDue(sched *schedule.Schedule, def *store.Definition, due, now int64) int64 {
	editedSinceDue := sched.HasFormer()
	if !editedSinceDue || def.Misfire != store.Misfire_MISFIRE_LATEST {
		return 0
	}
	last, ok := sched.Last(time.Unix(0, due), time.Unix(0, now))
	if !ok {
		return due - 1 // equals no missed due time, so none runs
	}
	return last.UnixNano()
}

// runsLateAfterEdit adjusts the misfire policy's decision (policyRuns, policyReason) on a due time that
// passed before the schedule was edited. A time that the new schedule lacks never runs. Otherwise it
// also runs against the policy if it is not late enough to count as missed, or is a fixed date (At).
// The reason is recorded only if it does not run.
func runsLateAfterEdit(sched *schedule.Schedule, st *store.Schedule, due, now int64, policyReason store.Reason, policyRuns bool) (store.Reason, bool) {
	removedByEdit := !sched.Counts(time.Unix(0, due))
	if removedByEdit {
		return store.Reason_REASON_EDIT, false
	}
	onTime := now-due <= misfireAfter && due == st.NextDue && !st.CatchingUp
	return policyReason, policyRuns || onTime || sched.Is(schedule.KindAt)
}
