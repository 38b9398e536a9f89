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
	if err := r.guard(len(jobs)); err != nil || o.DryRun {
		return r.Plan, err
	}
	if r.Changes() {
		r.others(Add)
		r.others(Remove)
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

// others runs the hook with which tests simulate other processes.
func (r *reconciler) others(next Action) {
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

// planJob decides what to do with one job of the list: add it, change it or leave it. If the job
// changes meanwhile, it looks again.
func (r *reconciler) planJob(ctx context.Context, job chronos.Job) (err error) {
	for range tries {
		var before, after chronos.Job
		var changes bool
		before, err = r.s.Get(ctx, job.ID)
		exists := err == nil
		if err != nil && !errors.Is(err, chronos.ErrNotFound) {
			return err
		}
		if whose := before.Labels[OwnerLabel]; exists && whose != r.Owner && (r.options.Adopt == nil || !r.options.Adopt(before)) {
			r.foreign = append(r.foreign, Conflict{Job: job.ID, Owner: whose})
			return nil
		}
		if job.Version = before.Version; !exists {
			job.Version = chronos.MustNotExist
			over, note, err := r.hadLastRun(ctx, job)
			if err != nil {
				return err
			}
			if over {
				r.Steps = append(r.Steps, Step{Job: job.ID, Action: Over, Note: note, Done: true})
				return nil
			}
		}
		after, changes, err = r.s.Check(ctx, job)
		if errors.Is(err, chronos.ErrConflict) {
			continue // it has changed in between
		}
		if err != nil {
			return err
		}
		if exists && changes && r.hasNoDueLeft(before, job) {
			r.Steps = append(r.Steps, Step{Job: job.ID, Action: Over, Note: noteUnchanged, Version: before.Version, Done: true})
			return nil
		}
		step := Step{Job: job.ID, Action: Unchanged, Version: before.Version, job: job}
		switch {
		case !exists:
			step.Action = Add
		case changes:
			step.Action, step.Fields = Update, changedFields(before, after)
		}
		step.Done = step.Action == Unchanged
		r.Steps = append(r.Steps, step)
		return nil
	}
	return err
}

// guard refuses a plan that removes too many jobs.
func (r *reconciler) guard(declared int) error {
	removes := r.Count(Remove)
	switch most := r.options.MaxRemove; {
	case declared == 0 && removes > 0 && !r.options.AllowEmpty:
		return fmt.Errorf("%w: it declares no job, so that all %d of owner %q would go; set ReconcileOptions.AllowEmpty if that is meant", ErrRemovesTooMuch, removes, r.Owner)
	case most > 0 && removes > most:
		return fmt.Errorf("%w: %d jobs of owner %q would go, and ReconcileOptions.MaxRemove is %d", ErrRemovesTooMuch, removes, r.Owner, most)
	}
	return nil
}

// carryOut adds and changes jobs as planned, and then removes others. A job that somebody has
// changed after the plan was made stays as it is. If that change was the planned one, carryOut
// continues; otherwise the step gets an error.
func (r *reconciler) carryOut(ctx context.Context) {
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
		Adopt:      func(chronos.Job) bool { return true }, // plan has already called ReconcileOptions.Adopt
		Remove:     func(existing chronos.Job) bool { return planned[existing.ID] == existing.Version },
	})
	failed := map[string]error{}
	var some *chronos.DeclareError
	if errors.As(err, &some) {
		for _, job := range some.Jobs {
			failed[job.Job] = job.Err
		}
	}
	done, again := map[string]bool{}, false
	for _, id := range slices.Concat(declared.Added, declared.Changed, declared.Removed) {
		done[id] = true
	}
	for i := range r.Steps {
		switch step := &r.Steps[i]; {
		case step.Done:
		case done[step.Job]:
			r.finish(ctx, step)
		case failed[step.Job] != nil && r.isAsPlanned(ctx, step, failed[step.Job]):
			again = true
		case failed[step.Job] != nil:
			step.Err = failed[step.Job]
			if errors.Is(step.Err, chronos.ErrConflict) {
				step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", step.Err)
			}
		case some != nil && step.Action == Remove && r.Err() == nil: // it is removed in the next round
		case some != nil && step.Action == Remove:
			step.Err = errors.New("other jobs could not be put, so nothing is removed; fix them and reconcile again")
		case err != nil && some == nil:
			step.Err = err
		case step.Action == Remove:
			r.removed(ctx, step)
		default: // another call has done the same
			r.finish(ctx, step)
		}
	}
	if again && r.Err() == nil && slices.ContainsFunc(r.Steps, func(s Step) bool { return !s.Done }) {
		r.carryOut(ctx)
	}
}

// isAsPlanned reports whether a job that somebody has changed after the plan was made is now as
// planned. If so, its step is done.
func (r *reconciler) isAsPlanned(ctx context.Context, step *Step, err error) bool {
	if !errors.Is(err, chronos.ErrConflict) || r.s.Sync(ctx) != nil {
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

// removed decides about a job that this call did not remove: another call has removed it, or it
// has changed.
func (r *reconciler) removed(ctx context.Context, step *Step) {
	switch now, err := r.s.Get(ctx, step.Job); {
	case errors.Is(err, chronos.ErrNotFound), now.State.Retiring: // another call has removed it
		step.Done = true
	case err != nil:
		step.Err = err
	default:
		step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", chronos.ErrConflict)
	}
}
