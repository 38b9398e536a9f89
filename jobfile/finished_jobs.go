package jobfile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// hadLastRun reports whether a job that does not exist had already had its last run, and was
// removed after it (RemoveAfter). Adding it again would run it again, or fail because its last due
// time has passed. The text says how that run ended.
//
// If the schedule has no further due time, that is so even if the history has expired: the file may
// be older than the history. If only MaxRuns ended the job, the schedule continues, so the
// scheduler must know whether the job had all its runs.
func (r *reconciler) hadLastRun(ctx context.Context, job chronos.Job) (bool, string, error) {
	if valid := job.Schedule.Err() == nil; !valid || !job.RemoveAfter || job.Schedule.IsZero() {
		return false, "", nil
	}
	before, err := r.readDeleted(ctx, job.ID)
	if err != nil {
		return false, "", err
	}
	_, ahead := job.Schedule.HashKey(job.ID).Next(time.Now())
	switch known := before.wasSame(job, r.Owner); {
	case !ahead && !known:
		return true, unknown, nil
	case ahead && (!known || job.MaxRuns == 0):
		return false, "", nil
	case ahead:
		// Check only the schedule: a webhook may refer to a secret that is no longer stored.
		stored, changes, err := r.s.Check(ctx, chronos.Job{
			ID: job.ID, Handler: "any", Schedule: job.Schedule, MaxRuns: job.MaxRuns, RemoveAfter: true, Labels: job.Labels,
		})
		if err != nil || changes || !stored.State.Exhausted {
			return false, "", err
		}
	}
	text, err := r.lastOutcome(ctx, job.ID, before)
	return true, text, err
}

const unknown = "its last due time has passed; its outcome is not known"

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
	job    chronos.Job // its last definition
	put    time.Time   // when its last generation was created
	buried time.Time   // when it was deleted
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
			f.buried = v.At
		default:
			if f.put.IsZero() || !f.buried.IsZero() {
				f = deletedJob{put: v.At}
			}
			f.job = v.Job
		}
	}
	return f, nil
}

// wasSame reports whether the deleted job belonged to this owner and had the same schedule and
// MaxRuns. Other differences do not matter for a job that had its last run.
func (f deletedJob) wasSame(job chronos.Job, owner string) bool {
	return !f.buried.IsZero() && f.job.RemoveAfter && f.job.Labels[OwnerLabel] == owner && f.job.MaxRuns == job.MaxRuns &&
		f.job.Schedule.HashKey(job.ID).String() == job.Schedule.HashKey(job.ID).String()
}

// lastOutcome says how the newest scheduled execution of a deleted job ended.
func (r *reconciler) lastOutcome(ctx context.Context, id string, f deletedJob) (string, error) {
	for x, err := range r.s.Executions(ctx, chronos.Query{Job: id}) {
		if err != nil {
			return "", err
		}
		if x.CreatedAt.Before(f.put) {
			break
		}
		if x.Origin == chronos.OriginSchedule && x.Reason != chronos.ReasonDeleted {
			return outcomeText(x), nil
		}
	}
	return unknown, nil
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
