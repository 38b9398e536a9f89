package planner

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// scheduleAcrossEdits returns the schedule of a job from its next due time on. If the job was edited since
// then, the result also knows the schedules that the edits replaced, so that nothing runs late that was
// never due.
//
// Example: an hourly job misses 1:00 and 2:00, and is then changed to "at 1:30 and 2:00". The result is
// due at 1:00 and 2:00. Only 2:00, which both schedules have, may still run.
func scheduleAcrossEdits(r *store.Reader, schedules *schedule.Cache, id string, stored StoredJob, now int64) (*schedule.Schedule, error) {
	job := stored.Job
	due := stored.Due()
	sched, err := scheduleAfterMoves(r, schedules, id, stored, now)
	editedSinceDue := due <= job.UpdatedAt && job.UpdatedAt <= now
	if err != nil || !editedSinceDue || job.Definition.FixedDelay > 0 {
		return sched, err
	}
	if start, ok := justStarted(sched, time.Unix(0, job.UpdatedAt)); ok && start == due { // it needs no former schedule to count
		return sched, nil
	}
	former, err := formerSchedules(r, schedules, id, job, due)
	if err != nil {
		return nil, err
	}
	return withFormerSchedules(sched, former, schedules, id), nil
}

// A formerSchedule is one that an edit has replaced.
type formerSchedule struct {
	spec       string
	replacedAt int64
}

// formerSchedules returns the schedules of a job that edits have replaced at or after the time since, newest
// first. Edits that kept the schedule add nothing. The list ends at a move to another zone, because that edit
// has converted the job's due times.
func formerSchedules(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, since int64) (former []formerSchedule, _ error) {
	successor := &store.Version{At: job.UpdatedAt, Definition: job.Definition}
	wasDeleted := false
	for n := job.Version - 1; n > 0 && successor.At >= since; n-- {
		v, err := readVersion(r, id, n)
		if v.GetGeneration() == job.Generation && store.IsAbsence(v) { // its due times have gone on meanwhile
			wasDeleted = v.Deleted // without a retirement before it, the old schedule had ended
			continue
		}
		if err != nil || wasDeleted || !hasComparableSchedule(v, job) || isMove(schedules, id, v.Definition, successor.Definition) {
			return former, err
		}
		if v.Definition.Schedule != successor.Definition.Schedule {
			former = append(former, formerSchedule{spec: v.Definition.Schedule, replacedAt: successor.At})
		}
		successor = v
	}
	return former, nil
}

// withFormerSchedules links sched to the schedule that it has replaced, that one to its predecessor, and so
// on. A due time from before an edit may then run late only if both schedules have it (see
// scheduleAcrossEdits). former is newest first. The chain ends before a schedule that is no longer valid.
func withFormerSchedules(sched *schedule.Schedule, former []formerSchedule, schedules *schedule.Cache, id string) *schedule.Schedule {
	if len(former) == 0 {
		return sched
	}
	previous, err := schedules.Get(former[0].spec, id)
	if err != nil {
		return sched
	}
	previous = withFormerSchedules(previous, former[1:], schedules, id)
	return sched.WithFormer(previous, time.Unix(0, former[0].replacedAt))
}

// hasComparableSchedule reports whether v is a version of this job, and not of a deleted one with the same
// ID, and has due times that are known in advance.
func hasComparableSchedule(v *store.Version, job *store.Job) bool {
	sameJob := v != nil && !v.Deleted && v.Generation == job.Generation
	return sameJob && v.Definition.Schedule != "" && v.Definition.FixedDelay <= 0
}
