package jobfile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos"
)

// ErrRemovesTooMuch means that a file would remove more jobs than ReconcileOptions allow.
// Nothing was changed.
var ErrRemovesTooMuch = errors.New("chronos: job file: it would remove too much")

// ReconcileOptions limit what Reconcile may do. With the zero value, it takes over no jobs, and
// a file without jobs removes nothing.
type ReconcileOptions struct {
	// DryRun makes the plan and checks everything as Put would, but changes nothing.
	DryRun bool
	// AllowEmpty lets a file without jobs remove all jobs of the owner. Without it, that is
	// ErrRemovesTooMuch, because a file that was not written or not mounted looks the same.
	AllowEmpty bool
	// MaxRemove is how many jobs one call may remove. More are ErrRemovesTooMuch. Default: no
	// limit.
	MaxRemove int
	// Adopt reports whether an existing job that has another owner, or none, becomes this
	// owner's. Without it, such jobs are a *ConflictError.
	Adopt func(existing chronos.Job) bool
	// Note is stored with the versions of jobs that have no note of their own, for example the
	// revision of the file.
	Note string

	before func(Action) // set by tests, to change jobs before this call puts (Add) or removes (Remove) them
}

// Reconcile makes the given list the complete set of an owner's jobs. It adds missing jobs and
// changes those that differ. It removes jobs that this owner declared earlier and that are no
// longer in the list. It never changes jobs of others. Unchanged jobs get no new version.
//
// First, Reconcile checks everything and makes the plan. If anything is wrong, or a job belongs
// to somebody else, nothing is changed. Then chronos.Scheduler.DeclareWith puts or removes each
// job, if it is still at the version that the plan was made for.
//
// So two processes may call Reconcile at the same time. If both want the same, both succeed. If
// another call has made a different change, the job's Err is chronos.ErrConflict; call
// Reconcile again.
//
// A job with RemoveAfter that had its last run and was removed is Over: it is not added again
// while its schedule and MaxRuns stay the same. If only MaxRuns ended it, this holds until its
// history expires (see Retention). A job whose last due time has passed is Over even without
// history. If it still exists, it stays as it is.
//
// Jobs are removed last, and only if all other changes succeeded. A removed job starts nothing
// new, and disappears when its running and waiting executions have ended. The Plan says what
// was done and what was not, even if there is an error.
func Reconcile(ctx context.Context, s *chronos.Scheduler, owner string, jobs []chronos.Job, o ReconcileOptions) (Plan, error) {
	if err := checkOwner(owner, jobs); err != nil {
		return Plan{Owner: owner}, err
	}
	if err := s.Sync(ctx); err != nil { // another node may have done this a moment ago
		return Plan{Owner: owner}, err
	}
	r := &reconciler{Plan: Plan{Owner: owner}, s: s, options: o, declared: map[string]bool{}}
	if err := r.makePlan(ctx, jobs); err != nil {
		return r.Plan, err
	}
	if err := r.checkRemovals(len(jobs)); err != nil || o.DryRun {
		return r.Plan, err
	}
	if r.Changes() {
		r.runTestHook(Add)
		r.runTestHook(Remove)
		r.carryOut(ctx)
	}
	return r.Plan, r.Err()
}

// checkOwner refuses a missing owner, jobs with the label of another owner, and IDs that occur
// twice.
func checkOwner(owner string, jobs []chronos.Job) error {
	if owner == "" || len(owner) > 256 {
		return &chronos.FieldError{Field: "owner", Reason: "is required: a text of up to 256 bytes that names the file or the program, and stays the same"}
	}
	seen := map[string]bool{}
	for i, j := range jobs {
		switch has, ok := j.Labels[OwnerLabel]; {
		case ok && has != owner:
			return &chronos.FieldError{Field: fmt.Sprintf("jobs[%d].Labels[%s]", i, OwnerLabel), Reason: fmt.Sprintf("is %q, and the owner is %q; leave it out: Reconcile sets it", has, owner)}
		case seen[j.ID]:
			return &chronos.FieldError{Field: fmt.Sprintf("jobs[%d].ID", i), Reason: fmt.Sprintf("%q occurs twice", j.ID)}
		}
		seen[j.ID] = true
	}
	return nil
}

// reconciler is the state of one call of Reconcile.
type reconciler struct {
	Plan
	s        *chronos.Scheduler
	options  ReconcileOptions
	declared map[string]bool
	foreign  []Conflict
}

// runTestHook runs the hook with which tests simulate other processes.
func (r *reconciler) runTestHook(next Action) {
	if r.options.before != nil {
		r.options.before(next)
	}
}

// makePlan decides for all jobs what to do, before anything is changed. It returns an error if a
// job is not valid or belongs to another owner.
func (r *reconciler) makePlan(ctx context.Context, jobs []chronos.Job) error {
	var wrong []error
	for _, job := range jobs {
		r.declared[job.ID] = true
		if job.Note == "" {
			job.Note = r.options.Note
		}
		if err := r.planJob(ctx, owned(job, r.Owner)); err != nil {
			wrong = append(wrong, fmt.Errorf("job %q: %w", job.ID, err))
		}
	}
	if err := errors.Join(wrong...); err != nil {
		return fmt.Errorf("chronos: job file: nothing was changed: %w", err)
	}
	for existing, err := range r.s.Jobs(ctx, chronos.Selector{OwnerLabel: r.Owner}) {
		if err != nil {
			return err
		}
		if !r.declared[existing.ID] && !existing.State.Retiring {
			r.Steps = append(r.Steps, Step{Job: existing.ID, Action: Remove, Version: existing.Version})
		}
	}
	if len(r.foreign) > 0 {
		return &ConflictError{Owner: r.Owner, Conflicts: r.foreign}
	}
	return nil
}

// tries is how often a job is read again if it changes while it is being planned.
const tries = 5

// planJob adds the step for one declared job to the plan. If somebody changes the stored job
// meanwhile, it reads that again.
func (r *reconciler) planJob(ctx context.Context, job chronos.Job) (err error) {
	for range tries {
		var stored chronos.Job
		switch stored, err = r.s.Get(ctx, job.ID); {
		case errors.Is(err, chronos.ErrNotFound):
			over, outcome, historyErr := r.hadLastRun(ctx, job)
			if historyErr != nil {
				return historyErr
			}
			if over {
				r.Steps = append(r.Steps, Step{Job: job.ID, Action: Over, Note: outcome, Done: true})
				return nil
			}
			err = r.planAdd(ctx, job)
		case err != nil:
			return err
		default:
			err = r.planExisting(ctx, stored, job)
		}
		if !errors.Is(err, chronos.ErrConflict) {
			return err
		}
	}
	return err
}

// planAdd checks a new job, and plans to add it.
func (r *reconciler) planAdd(ctx context.Context, job chronos.Job) error {
	job.Version = chronos.MustNotExist
	if _, _, err := r.s.Check(ctx, job); err != nil {
		return err
	}
	r.Steps = append(r.Steps, Step{Job: job.ID, Action: Add, job: job})
	return nil
}

// planExisting compares a declared job with the stored one, and plans to update or leave it. A job
// of another owner is recorded as a conflict, unless ReconcileOptions.Adopt takes it over.
func (r *reconciler) planExisting(ctx context.Context, stored, job chronos.Job) error {
	owner := stored.Labels[OwnerLabel]
	ours := owner == r.Owner || r.options.Adopt != nil && r.options.Adopt(stored)
	if !ours {
		r.foreign = append(r.foreign, Conflict{Job: job.ID, Owner: owner})
		return nil
	}
	job.Version = stored.Version
	after, changes, err := r.s.Check(ctx, job)
	step := Step{Job: job.ID, Version: stored.Version}
	switch {
	case err != nil:
		return err
	case !changes:
		step.Action, step.job, step.Done = Unchanged, job, true
	case r.hasNoDueLeft(stored, job):
		step.Action, step.Note, step.Done = Over, noteUnchanged, true
	default:
		step.Action, step.job, step.Fields = Update, job, changedFields(stored, after)
	}
	r.Steps = append(r.Steps, step)
	return nil
}

// checkRemovals refuses a plan that removes too many jobs.
func (r *reconciler) checkRemovals(declared int) error {
	removes := r.Count(Remove)
	switch most := r.options.MaxRemove; {
	case declared == 0 && removes > 0 && !r.options.AllowEmpty:
		return fmt.Errorf("%w: it declares no job, so that all %d of owner %q would go; set ReconcileOptions.AllowEmpty if that is meant", ErrRemovesTooMuch, removes, r.Owner)
	case most > 0 && removes > most:
		return fmt.Errorf("%w: %d jobs of owner %q would go, and ReconcileOptions.MaxRemove is %d", ErrRemovesTooMuch, removes, r.Owner, most)
	}
	return nil
}

// carryOut applies the plan, and records in each step whether it is done or why not. If only jobs
// fail that another process has already changed as planned, it applies the remaining steps again.
func (r *reconciler) carryOut(ctx context.Context) {
	applied, err := r.declare(ctx)
	if partial := (*chronos.DeclareError)(nil); errors.As(err, &partial) {
		if retry := r.recordPartialFailure(ctx, applied, partial); retry {
			r.carryOut(ctx)
		}
		return
	}
	for i := range r.Steps {
		switch step := &r.Steps[i]; {
		case step.Done:
		case applied[step.Job]:
			r.finish(ctx, step)
		case err != nil:
			step.Err = err
		case step.Action == Remove:
			r.confirmRemoved(ctx, step)
		default: // another process has made the same change
			r.finish(ctx, step)
		}
	}
}

// recordPartialFailure updates the steps after the scheduler has refused some jobs, and so skipped
// removals. It asks for a retry if steps remain and each refusal was harmless: another process had
// made the planned change first.
func (r *reconciler) recordPartialFailure(ctx context.Context, applied map[string]bool, partial *chronos.DeclareError) (retry bool) {
	refusals := map[string]error{}
	for _, job := range partial.Jobs {
		refusals[job.Job] = job.Err
	}
	for i := range r.Steps {
		step := &r.Steps[i]
		switch err := refusals[step.Job]; {
		case step.Done:
		case applied[step.Job]:
			r.finish(ctx, step)
		case errors.Is(err, chronos.ErrConflict):
			if r.finishIfAsPlanned(ctx, step) {
				retry = true
			} else {
				step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", err)
			}
		case err != nil:
			step.Err = err
		case step.Action != Remove: // the job needed no change any more
			r.finish(ctx, step)
		case r.Err() != nil: // otherwise the retry removes the job
			step.Err = errors.New("other jobs could not be put, so nothing is removed; fix them and reconcile again")
		}
	}
	return retry && r.Err() == nil && slices.ContainsFunc(r.Steps, func(s Step) bool { return !s.Done })
}

// declare passes the plan to the scheduler, and returns the IDs of the jobs that it added, changed
// or removed. A job that no longer has the planned version stays as it is.
func (r *reconciler) declare(ctx context.Context) (applied map[string]bool, err error) {
	var jobs []chronos.Job
	planned := map[string]uint64{} // versions of the jobs to remove
	for _, step := range r.Steps {
		switch step.Action {
		case Add, Update:
			if step.Done {
				continue
			}
			jobs = append(jobs, step.job)
		case Remove:
			planned[step.Job] = step.Version
		}
	}
	declared, err := r.s.DeclareWith(ctx, r.Owner, jobs, chronos.DeclareOptions{
		AllowEmpty: true,
		Adopt:      func(chronos.Job) bool { return true }, // planExisting has already called ReconcileOptions.Adopt
		Remove:     func(existing chronos.Job) bool { return planned[existing.ID] == existing.Version },
	})
	applied = map[string]bool{}
	for _, id := range slices.Concat(declared.Added, declared.Changed, declared.Removed) {
		applied[id] = true
	}
	return applied, err
}

// finishIfAsPlanned marks a step as done if another process has already made its change, and
// reports whether it did.
func (r *reconciler) finishIfAsPlanned(ctx context.Context, step *Step) bool {
	if r.s.Sync(ctx) != nil {
		return false
	}
	now, err := r.s.Get(ctx, step.Job)
	if err != nil || now.Labels[OwnerLabel] != r.Owner {
		return false
	}
	job := step.job
	job.Version = now.Version
	if _, changes, err := r.s.Check(ctx, job); err != nil || changes {
		return false
	}
	step.Done, step.Version = true, now.Version
	return true
}

// finish marks a step as done and stores the job's new version.
func (r *reconciler) finish(ctx context.Context, step *Step) {
	step.Done = true
	if step.Action == Remove {
		return
	}
	if now, err := r.s.Get(context.WithoutCancel(ctx), step.Job); err == nil {
		step.Version = now.Version
	}
}

// confirmRemoved handles a planned removal that this call did not make. The step is done if another
// call has removed the job, and gets a conflict if the job is still there.
func (r *reconciler) confirmRemoved(ctx context.Context, step *Step) {
	switch now, err := r.s.Get(ctx, step.Job); {
	case errors.Is(err, chronos.ErrNotFound), now.State.Retiring: // another call has removed it
		step.Done = true
	case err != nil:
		step.Err = err
	default:
		step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", chronos.ErrConflict)
	}
}
