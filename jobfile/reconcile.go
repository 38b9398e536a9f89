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
	r := &reconciler{Plan: Plan{Owner: owner}, scheduler: s, options: o, declared: map[string]bool{}}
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
	scheduler      *chronos.Scheduler
	options        ReconcileOptions
	declared       map[string]bool
	ownerConflicts []Conflict
}

// runTestHook runs the hook with which tests simulate other processes.
func (r *reconciler) runTestHook(next Action) {
	if r.options.before != nil {
		r.options.before(next)
	}
}

// makePlan fills r.Steps with a step for each of the given jobs, and a removal for each other job of
// the owner. It changes no job. It returns an error if a job is not valid or belongs to another
// owner.
func (r *reconciler) makePlan(ctx context.Context, jobs []chronos.Job) error {
	var jobErrors []error
	for _, job := range jobs {
		r.declared[job.ID] = true
		if job.Note == "" {
			job.Note = r.options.Note
		}
		if err := r.planJob(ctx, withOwnerLabel(job, r.Owner)); err != nil {
			jobErrors = append(jobErrors, fmt.Errorf("job %.128q: %w", job.ID, err))
		}
	}
	if err := errors.Join(jobErrors...); err != nil {
		return fmt.Errorf("chronos: job file: nothing was changed: %w", err)
	}
	for existing, err := range r.scheduler.Jobs(ctx, chronos.Selector{OwnerLabel: r.Owner}) {
		if err != nil {
			return err
		}
		if !r.declared[existing.ID] && !existing.State.Retiring { // a retiring job is already being removed
			r.Steps = append(r.Steps, Step{Job: existing.ID, Action: Remove, Version: existing.Version, Note: removalNote(existing)})
		}
	}
	if len(r.ownerConflicts) > 0 {
		return &ConflictError{Owner: r.Owner, Conflicts: r.ownerConflicts}
	}
	return nil
}

// removalNote warns that a job's groups have schedules, which its removal stops.
func removalNote(j chronos.Job) string {
	if j.State.Schedules == 0 {
		return ""
	}
	return fmt.Sprintf("its schedules of groups stop, %d in all; it keeps them until it is declared again or deleted", j.State.Schedules)
}

// maxPlanAttempts is how often a job is read again if it changes while it is being planned.
const maxPlanAttempts = 5

// planJob plans the step for one job of the file. A job that is not stored is added, unless the
// scheduler removed it after its last run: then its action is Over, which does nothing. If somebody
// changes the stored job meanwhile (ErrConflict), planJob tries again.
func (r *reconciler) planJob(ctx context.Context, job chronos.Job) (err error) {
	for range maxPlanAttempts {
		var stored chronos.Job
		switch stored, err = r.scheduler.Get(ctx, job.ID); {
		case errors.Is(err, chronos.ErrNotFound):
			ended, outcome, historyErr := r.hadLastRun(ctx, job)
			if historyErr != nil {
				return historyErr
			}
			if ended {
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
	job.Version = chronos.MustNotExist // causes a conflict if somebody else adds the job first
	if _, _, err := r.scheduler.Check(ctx, job); err != nil {
		return err
	}
	r.Steps = append(r.Steps, Step{Job: job.ID, Action: Add, job: job})
	return nil
}

// planExisting plans what to do with a job of the file whose ID is already stored: update the stored
// job, or leave it. If it does not belong to the file's owner, planExisting records a conflict
// instead, unless ReconcileOptions.Adopt allows taking it over.
func (r *reconciler) planExisting(ctx context.Context, stored, wanted chronos.Job) error {
	owner := stored.Labels[OwnerLabel]
	mayChange := owner == r.Owner || (r.options.Adopt != nil && r.options.Adopt(stored))
	if !mayChange {
		r.ownerConflicts = append(r.ownerConflicts, Conflict{Job: wanted.ID, Owner: owner})
		return nil
	}
	// Check is a dry run of Put. With Version set, it fails if the stored job has changed meanwhile.
	wanted.Version = stored.Version
	updated, differs, err := r.scheduler.Check(ctx, wanted)
	step := Step{Job: wanted.ID, Version: stored.Version}
	switch {
	case err != nil:
		return err
	case !differs:
		step.Action = Unchanged
		step.job = wanted
		step.Done = true
	case r.hasNoDueLeft(stored, wanted):
		// The job differs, but is never due again. Over reports it as ended, and leaves it as it is.
		step.Action = Over
		step.Note = noteScheduleEnded
		step.Done = true
	default:
		step.Action = Update
		step.job = wanted
		step.Fields = changedFields(stored, updated)
	}
	r.Steps = append(r.Steps, step)
	return nil
}

// checkRemovals refuses a plan that removes more than MaxRemove jobs. Unless AllowEmpty is set, it
// also refuses removals by a file without jobs, which may be empty by accident.
func (r *reconciler) checkRemovals(jobsInFile int) error {
	removals := r.Count(Remove)
	switch limit := r.options.MaxRemove; {
	case jobsInFile == 0 && removals > 0 && !r.options.AllowEmpty:
		return fmt.Errorf("%w: it declares no job, so that all %d of owner %q would go; set ReconcileOptions.AllowEmpty if that is meant", ErrRemovesTooMuch, removals, r.Owner)
	case limit > 0 && removals > limit:
		return fmt.Errorf("%w: %d jobs of owner %q would go, and ReconcileOptions.MaxRemove is %d", ErrRemovesTooMuch, removals, r.Owner, limit)
	}
	return nil
}

// carryOut adds, updates and removes the jobs of the plan, and marks each step as done or failed. If
// the scheduler refuses jobs, but another process has already changed them all as planned, carryOut
// calls itself for the remaining steps.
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
		case step.Done: // nothing is left to record
		case applied[step.Job]:
			r.markDone(ctx, step)
		case err != nil:
			step.Err = err
		case step.Action == Remove: // this call did not remove the job, but another may have
			r.confirmRemoved(ctx, step)
		default: // another process has made the same change
			r.markDone(ctx, step)
		}
	}
}

// recordPartialFailure marks the steps of the plan as done or failed, after the scheduler has stored
// the jobs in applied and refused those in partial. The scheduler skips all removals when it refuses
// a job. If every refusal only means that another process made the same change first, retry tells
// the caller to apply the plan again for these removals.
func (r *reconciler) recordPartialFailure(ctx context.Context, applied map[string]bool, partial *chronos.DeclareError) (retry bool) {
	refusals := map[string]error{}
	for _, job := range partial.Jobs {
		refusals[job.Job] = job.Err
	}
	doneByOthers := false
	for i := range r.Steps {
		step := &r.Steps[i]
		switch err := refusals[step.Job]; {
		case step.Done: // nothing is left to record
		case applied[step.Job]:
			r.markDone(ctx, step)
		case errors.Is(err, chronos.ErrConflict): // another process has written the job since the plan was made
			if r.markDoneIfAlreadyStored(ctx, step) {
				doneByOthers = true
			} else {
				step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", err)
			}
		case err != nil:
			step.Err = err
		case step.Action != Remove: // neither stored nor refused: the job was already as planned
			r.markDone(ctx, step)
		case r.Err() != nil: // a skipped removal, and an earlier step has failed
			step.Err = errors.New("other jobs could not be put, so nothing is removed; fix them and reconcile again")
		}
	}
	refusalsHarmless := doneByOthers && r.Err() == nil
	return refusalsHarmless && slices.ContainsFunc(r.Steps, func(s Step) bool { return !s.Done })
}

// declare asks the scheduler to add, update and remove jobs as planned, and returns the IDs of the
// jobs that this changed. The scheduler leaves a job alone if its version has changed since the plan
// was made.
func (r *reconciler) declare(ctx context.Context) (applied map[string]bool, err error) {
	var toStore []chronos.Job
	versionsToRemove := map[string]uint64{} // by job ID
	for _, step := range r.Steps {
		switch step.Action {
		case Add, Update:
			if step.Done {
				continue
			}
			toStore = append(toStore, step.job)
		case Remove:
			versionsToRemove[step.Job] = step.Version
		}
	}
	result, err := r.scheduler.DeclareWith(ctx, r.Owner, toStore, chronos.DeclareOptions{
		AllowEmpty: true,                                   // a plan may consist of removals only
		Adopt:      func(chronos.Job) bool { return true }, // planExisting has already called ReconcileOptions.Adopt
		Remove:     func(existing chronos.Job) bool { return versionsToRemove[existing.ID] == existing.Version },
	})
	applied = map[string]bool{}
	for _, id := range slices.Concat(result.Added, result.Changed, result.Removed) {
		applied[id] = true
	}
	return applied, err
}

// markDoneIfAlreadyStored reports whether the stored job already is what the step would write, because
// another process made the same change. If so, it marks the step as done. After an error it reports
// false.
func (r *reconciler) markDoneIfAlreadyStored(ctx context.Context, step *Step) bool {
	if r.scheduler.Sync(ctx) != nil { // catch up with the writes of other nodes
		return false
	}
	stored, err := r.scheduler.Get(ctx, step.Job)
	if err != nil || stored.Labels[OwnerLabel] != r.Owner {
		return false
	}
	wanted := step.job
	wanted.Version = stored.Version // Check, a dry run of Put, refuses an outdated version
	if _, differs, err := r.scheduler.Check(ctx, wanted); err != nil || differs {
		return false
	}
	step.Done = true
	step.Version = stored.Version
	return true
}

// markDone marks a step as done and notes the job's new version in it, if that can be read. It reads
// even after ctx is canceled, because the change has been made.
func (r *reconciler) markDone(ctx context.Context, step *Step) {
	step.Done = true
	if step.Action == Remove {
		return
	}
	if stored, err := r.scheduler.Get(context.WithoutCancel(ctx), step.Job); err == nil {
		step.Version = stored.Version
	}
}

// confirmRemoved handles a planned removal that this call did not make. The step is done if another
// call has removed the job, and gets a conflict if the job is still there.
func (r *reconciler) confirmRemoved(ctx context.Context, step *Step) {
	switch stored, err := r.scheduler.Get(ctx, step.Job); {
	case errors.Is(err, chronos.ErrNotFound), stored.State.Retiring: // removed, or will be when its runs have ended
		step.Done = true
	case err != nil:
		step.Err = err
	default:
		step.Err = fmt.Errorf("somebody has changed it meanwhile, reconcile again: %w", chronos.ErrConflict)
	}
}
