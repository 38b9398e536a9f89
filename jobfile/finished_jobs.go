package jobfile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// hadLastRun reports whether a job that is in the file, but not stored, has ended and must not be
// added again. A job with RemoveAfter removes itself when its schedule ends or it has run MaxRuns
// times. outcome tells the user how the last run went.
func (r *reconciler) hadLastRun(ctx context.Context, job chronos.Job) (ended bool, outcome string, err error) {
	hasValidSchedule := !job.Schedule.IsZero() && job.Schedule.Err() == nil
	if !hasValidSchedule || !job.RemoveAfter {
		return false, "", nil
	}
	deleted, err := r.readDeleted(ctx, job.ID)
	if err != nil {
		return false, "", err
	}
	// HashKey picks the values for H in a cron expression, which depend on the ID.
	_, dueAgain := job.Schedule.HashKey(job.ID).Next(time.Now())
	existedBefore := deleted.wasSame(job, r.Owner)
	switch {
	case !existedBefore && dueAgain: // a new job
		return false, "", nil
	case !existedBefore: // its schedule has ended, and its history may have expired
		return true, noteOutcomeUnknown, nil
	case dueAgain: // its schedule continues, so only MaxRuns can have ended it
		if usedUp, err := r.usedUpMaxRuns(ctx, job); !usedUp {
			return false, "", err
		}
	}
	outcome, err = r.lastOutcome(ctx, job.ID, deleted.createdAt)
	return true, outcome, err
}

// usedUpMaxRuns reports whether a job that is no longer stored has already run MaxRuns times. It
// finds out with Check, a dry run of Put. The scheduler remembers such a job: it would not store it
// again, and returns it with State.Exhausted set.
func (r *reconciler) usedUpMaxRuns(ctx context.Context, job chronos.Job) (bool, error) {
	if job.MaxRuns == 0 { // no limit
		return false, nil
	}
	// Check requires a webhook or a handler. The real webhook may refer to a secret that was deleted
	// with the job, so the probe names a handler, which never runs.
	const placeholderHandler = "any"
	probe := chronos.Job{
		ID: job.ID, Handler: placeholderHandler, Schedule: job.Schedule, MaxRuns: job.MaxRuns, RemoveAfter: true, Labels: job.Labels,
	}
	result, wouldStore, err := r.scheduler.Check(ctx, probe)
	return err == nil && !wouldStore && result.State.Exhausted, err
}

const noteOutcomeUnknown = "its last due time has passed; its outcome is not known"

const noteScheduleEnded = "its last due time has passed; it is left unchanged"

// hasNoDueLeft reports whether a stored job of this owner keeps its schedule, and that schedule has
// no further due time. The job may still be running, or about to run late, so it is left as it is.
// A job whose groups have schedules goes on, and needs its edits.
func (r *reconciler) hasNoDueLeft(stored, job chronos.Job) bool {
	_, dueAgain := job.Schedule.HashKey(job.ID).Next(time.Now())
	return !dueAgain && stored.State.Schedules == 0 && !job.Schedule.IsZero() && stored.Labels[OwnerLabel] == r.Owner &&
		stored.Schedule.HashKey(job.ID).String() == job.Schedule.HashKey(job.ID).String()
}

// deletedJob is what is known about a job that no longer exists.
type deletedJob struct {
	job       chronos.Job // its last definition
	createdAt time.Time   // when its last generation was created
	deletedAt time.Time   // when it was deleted
}

// readDeleted returns a deleted job's last definition, and when it was created and deleted. It goes
// through the job's versions from oldest to newest. It returns the zero value if the scheduler knows
// nothing of the job.
func (r *reconciler) readDeleted(ctx context.Context, id string) (found deletedJob, err error) {
	for version, err := range r.scheduler.Versions(ctx, id) {
		switch {
		case errors.Is(err, chronos.ErrNotFound):
			return deletedJob{}, nil
		case err != nil:
			return deletedJob{}, err
		case version.Deleted:
			found.deletedAt = version.At
		case found.createdAt.IsZero(), !found.deletedAt.IsZero(): // created, or created again after a deletion
			found = deletedJob{job: version.Job, createdAt: version.At}
		default: // edited
			found.job = version.Job
		}
	}
	return found, nil
}

// wasSame reports whether the deleted job belonged to this owner and had the same schedule and
// MaxRuns. Other differences do not matter for a job that had its last run.
func (f deletedJob) wasSame(job chronos.Job, owner string) bool {
	return !f.deletedAt.IsZero() && f.job.RemoveAfter && f.job.Labels[OwnerLabel] == owner && f.job.MaxRuns == job.MaxRuns &&
		f.job.Schedule.HashKey(job.ID).String() == job.Schedule.HashKey(job.ID).String()
}

// lastOutcome describes how the newest scheduled execution of a deleted job ended. It ignores
// executions that the deletion itself ended, and those from outside the schedule, such as triggers.
func (r *reconciler) lastOutcome(ctx context.Context, id string, jobCreatedAt time.Time) (string, error) {
	for execution, err := range r.scheduler.Executions(ctx, chronos.Query{Job: id}) { // newest first
		if err != nil {
			return "", err
		}
		if execution.CreatedAt.Before(jobCreatedAt) { // it belongs to an earlier job with this ID
			break
		}
		if execution.Origin == chronos.OriginSchedule && execution.Reason != chronos.ReasonDeleted {
			return outcomeText(execution), nil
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
