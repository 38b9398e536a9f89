package jobfile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// hadLastRun reports whether a missing job was removed after its last run (RemoveAfter), and so must
// not be added again. That is so if its schedule has ended, or if it has used up MaxRuns.
func (r *reconciler) hadLastRun(ctx context.Context, job chronos.Job) (had bool, outcome string, err error) {
	hasValidSchedule := !job.Schedule.IsZero() && job.Schedule.Err() == nil
	if !hasValidSchedule || !job.RemoveAfter {
		return false, "", nil
	}
	deleted, err := r.readDeleted(ctx, job.ID)
	if err != nil {
		return false, "", err
	}
	_, dueAgain := job.Schedule.HashKey(job.ID).Next(time.Now())
	inHistory := deleted.wasSame(job, r.Owner)
	switch {
	case !inHistory && dueAgain: // a new job
		return false, "", nil
	case !inHistory: // its schedule has ended, and its history may have expired
		return true, noteOutcomeUnknown, nil
	case dueAgain:
		if usedUp, err := r.usedUpMaxRuns(ctx, job); !usedUp {
			return false, "", err
		}
	}
	outcome, err = r.lastOutcome(ctx, job.ID, deleted.createdAt)
	return true, outcome, err
}

// usedUpMaxRuns asks the scheduler whether a deleted job had all its runs. It checks the job with a
// placeholder for a handler, because its webhook may refer to a secret that is no longer stored.
func (r *reconciler) usedUpMaxRuns(ctx context.Context, job chronos.Job) (bool, error) {
	if job.MaxRuns == 0 {
		return false, nil
	}
	stored, changes, err := r.s.Check(ctx, chronos.Job{
		ID: job.ID, Handler: "any", Schedule: job.Schedule, MaxRuns: job.MaxRuns, RemoveAfter: true, Labels: job.Labels,
	})
	return err == nil && !changes && stored.State.Exhausted, err
}

const noteOutcomeUnknown = "its last due time has passed; its outcome is not known"

const noteUnchanged = "its last due time has passed; it is left unchanged"

// hasNoDueLeft reports whether an existing job has no further due time. It may still be running, or
// about to run late, so it is left as it is.
func (r *reconciler) hasNoDueLeft(before, job chronos.Job) bool {
	_, ahead := job.Schedule.HashKey(job.ID).Next(time.Now())
	return !ahead && !job.Schedule.IsZero() && before.Labels[OwnerLabel] == r.Owner &&
		before.Schedule.HashKey(job.ID).String() == job.Schedule.HashKey(job.ID).String()
}

// deletedJob is what is known about a job that no longer exists.
type deletedJob struct {
	job       chronos.Job // its last definition
	createdAt time.Time   // when its last generation was created
	deletedAt time.Time   // when it was deleted
}

// readDeleted reads what is known about a deleted job from its versions. It returns the zero value
// if the scheduler knows nothing of the job.
func (r *reconciler) readDeleted(ctx context.Context, id string) (f deletedJob, err error) {
	for v, err := range r.s.Versions(ctx, id) {
		switch {
		case errors.Is(err, chronos.ErrNotFound):
			return deletedJob{}, nil
		case err != nil:
			return deletedJob{}, err
		case v.Deleted:
			f.deletedAt = v.At
		case f.createdAt.IsZero(), !f.deletedAt.IsZero(): // created, or created again after a deletion
			f = deletedJob{job: v.Job, createdAt: v.At}
		default: // edited
			f.job = v.Job
		}
	}
	return f, nil
}

// wasSame reports whether the deleted job belonged to this owner and had the same schedule and
// MaxRuns. Other differences do not matter for a job that had its last run.
func (f deletedJob) wasSame(job chronos.Job, owner string) bool {
	return !f.deletedAt.IsZero() && f.job.RemoveAfter && f.job.Labels[OwnerLabel] == owner && f.job.MaxRuns == job.MaxRuns &&
		f.job.Schedule.HashKey(job.ID).String() == job.Schedule.HashKey(job.ID).String()
}

// lastOutcome says how the newest scheduled execution of a deleted job ended.
func (r *reconciler) lastOutcome(ctx context.Context, id string, jobCreatedAt time.Time) (string, error) {
	for x, err := range r.s.Executions(ctx, chronos.Query{Job: id}) {
		if err != nil {
			return "", err
		}
		if x.CreatedAt.Before(jobCreatedAt) { // it belongs to an earlier job with this ID
			break
		}
		if x.Origin == chronos.OriginSchedule && x.Reason != chronos.ReasonDeleted {
			return outcomeText(x), nil
		}
	}
	return noteOutcomeUnknown, nil
}

// outcomeText says in words how an execution ended.
func outcomeText(x chronos.Execution) string {
	what := "has run"
	if !x.Ran() {
		what = "did not run"
	}
	status := string(x.Status)
	if x.Reason != chronos.ReasonNone {
		status += fmt.Sprintf(" (%s)", x.Reason)
	}
	return fmt.Sprintf("%s: %s %s", what, status, x.Due.UTC().Format(time.RFC3339))
}
