package planner

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// scheduleAcrossEdits returns the schedule of a job from the due time due on. If the job was edited since
// then, the result also knows the schedules that the edits replaced, so that nothing runs late that was
// never due.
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
	newer, newerSpec, replacedAt := current, job.Definition.Schedule, job.UpdatedAt
	for n := job.Version - 1; n > 0 && due <= replacedAt; n-- {
		v, err := r.Version(id, n)
		if err != nil {
			return nil, err
		}
		if !hasComparableSchedule(v, job) {
			break
		}
		if olderSpec := v.Definition.Schedule; olderSpec != newerSpec {
			older, err := schedules.Get(olderSpec, id)
			if err != nil {
				break // its earlier due times are not known any more
			}
			edits = append(edits, scheduleEdit{at: replacedAt, before: older, after: newer})
			newer, newerSpec = older, olderSpec
		}
		replacedAt = v.At // when v replaced the version before it
	}
	return edits, nil //nolint:nilerr // a former schedule that is not valid only ends the list
}

// hasComparableSchedule reports whether v is a version of this job, and not of a deleted one with the same
// ID, and has due times that are known in advance.
func hasComparableSchedule(v *store.Version, job *store.Job) bool {
	sameJob := v != nil && !v.Deleted && v.Generation == job.Generation
	return sameJob && v.Definition.Schedule != "" && v.Definition.FixedDelay <= 0
}
