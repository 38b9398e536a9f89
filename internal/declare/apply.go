package declare

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// findChanges compares the stored jobs with the declared ones. It finds the jobs of this owner that
// are no longer declared, and the declared ones that belong to another owner. The latter are an
// error, unless the caller adopts them.
func (d *declaration) findChanges(ctx context.Context) error {
	d.obsolete, d.adopted = nil, map[string]bool{}
	var foreign []Owned
	err := d.View(func(r *store.Reader) error {
		return r.JobHeads(func(job *store.JobHead) error {
			if job.Deleted {
				return nil
			}
			owner := job.Label(OwnerLabel)
			ownedByCaller := string(owner) == d.Owner
			_, declared := d.Index[string(job.ID)]
			needsConsent := len(owner) > 0 || d.ShouldAdopt != nil // by default, a job without an owner is taken over
			switch {
			case ownedByCaller && !declared:
				d.obsolete = append(d.obsolete, obsolete{string(job.ID), job.Version})
			case !ownedByCaller && declared && needsConsent:
				foreign = append(foreign, Owned{string(job.ID), string(owner)})
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if err := d.chooseObsolete(ctx); err != nil {
		return err
	}
	if foreign, err = d.adoptForeign(ctx, foreign); err != nil || len(foreign) == 0 {
		return err
	}
	slices.SortFunc(foreign, func(a, b Owned) int { return d.Index[a.Job] - d.Index[b.Job] }) // in the order of the list
	return d.ForeignJobsError(foreign)
}

// chooseObsolete narrows d.obsolete, the stored jobs that are no longer declared, to those that the
// caller's ShouldRemove agrees to remove. Without that callback, all of them stay on the list.
func (d *declaration) chooseObsolete(ctx context.Context) error {
	if d.ShouldRemove == nil {
		return nil
	}
	var toRemove []obsolete
	for _, job := range d.obsolete {
		remove, version, err := d.ShouldRemove(ctx, job.id)
		if err != nil {
			return err
		}
		if remove {
			toRemove = append(toRemove, obsolete{job.id, version})
		}
	}
	d.obsolete = toRemove
	return nil
}

// adoptForeign asks the caller's ShouldAdopt whether to take over each declared job that does not belong
// to this owner. It notes the accepted jobs in d.adopted, and returns the refused ones.
func (d *declaration) adoptForeign(ctx context.Context, foreign []Owned) (refused []Owned, err error) {
	if d.ShouldAdopt == nil {
		return foreign, nil
	}
	for _, owned := range foreign {
		adopt, exists, err := d.ShouldAdopt(ctx, owned.Job)
		switch {
		case err != nil:
			return nil, err
		case adopt:
			d.adopted[owned.Job] = true
		case exists: // a job that was deleted meanwhile is not a conflict
			refused = append(refused, owned)
		}
	}
	return refused, nil
}

// mayChange reports whether the owner may change a job.
func (d *declaration) mayChange(id string, job *store.Job) bool {
	owner := OwnerOf(job.GetDefinition())
	return job == nil || owner == d.Owner || owner == "" && d.ShouldAdopt == nil || d.adopted[id]
}

// putJobs adds the declared jobs that do not exist, and changes those that differ. A job that fails
// does not stop the others.
func (d *declaration) putJobs(ctx context.Context) error {
	err := d.Commits.Each(ctx, commit.Changes{
		Jobs:    len(d.Jobs),
		ID:      func(i int) string { return d.Jobs[i] },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) { return d.putCommand(ctx, i, old) },
		Done: func(i int, _ *raftfsm.Command, res *raftfsm.Result, err error) error {
			if err == nil {
				err = d.ResultError(res)
			}
			d.outcomes[i].done, d.outcomes[i].err = true, err
			return nil
		},
	})
	if err != nil {
		return err
	}
	var failed []Failure
	for i, step := range d.outcomes {
		if step.err != nil {
			failed = append(failed, Failure{i, d.Jobs[i], step.err})
		}
	}
	if len(failed) > 0 {
		return d.FailedJobsError(failed)
	}
	return nil
}

// putCommand returns the command that adds or changes the declared job i, or nil if there is nothing to
// store. It fails if another owner has the job. It also notes for the Result whether the job is added,
// changed or unchanged.
func (d *declaration) putCommand(ctx context.Context, i int, stored planner.StoredJob) (*raftfsm.Command, error) {
	if !d.mayChange(d.Jobs[i], stored.Job) {
		return nil, d.JobTakenError(Owned{Job: d.Jobs[i], Owner: OwnerOf(stored.Job.Definition)})
	}
	cmd, err := d.BuildPut(ctx, i, stored)
	// Only the first answer counts: a retry may find the job that this call has added, and call it unchanged.
	alreadyNoted := d.outcomes[i].change != notNoted
	if err != nil || alreadyNoted {
		return cmd, err
	}
	switch {
	case cmd == nil: // the stored job is the same, or the schedule has already ended
		d.outcomes[i].change = unchanged
	case stored.Job == nil:
		d.outcomes[i].change = added
	default:
		d.outcomes[i].change = changed
	}
	return cmd, nil
}

// retireObsolete retires the jobs that are no longer declared: they start nothing new, and are
// removed when their last execution has ended. A job that was changed meanwhile stays.
func (d *declaration) retireObsolete(ctx context.Context) error {
	if d.removed == nil {
		d.removed = make(map[string]bool, len(d.obsolete))
	}
	anyPaused := false
	var failed []error
	id := func(i int) string { return d.obsolete[i].id }
	err := d.Commits.Each(ctx, commit.Changes{
		Jobs: len(d.obsolete), ID: id,
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			if old.Job == nil || old.Job.Version != d.obsolete[i].version {
				return nil, nil // somebody has removed it, or declared it again
			}
			anyPaused = anyPaused || old.State.Paused
			if old.State.Paused || store.Unfinished(old.State) > 0 {
				d.watchRetiring(id(i)) // it may get stuck, so check on it in the background
			}
			if raftfsm.Retired(old.Job.Definition) { // by an earlier call or try
				return nil, nil
			}
			d.removed[id(i)] = false // planned; true once it is committed
			return d.retire(id(i), old), nil
		},
		Done: func(i int, _ *raftfsm.Command, res *raftfsm.Result, err error) error {
			if err == nil {
				err = d.ResultError(res)
			}
			if err != nil {
				failed = append(failed, fmt.Errorf("job %q: %w", id(i), err))
			} else if _, planned := d.removed[id(i)]; planned {
				d.removed[id(i)] = true
			}
			return nil
		},
	})
	if err = errors.Join(err, errors.Join(failed...)); err != nil || !anyPaused {
		return err
	}
	return d.resumeRetired(ctx) // a paused job would never be removed
}

// resumeRetired resumes the retired jobs that are paused, because a paused job is never removed. It
// ignores the result for each job: watchAllRetiring tries again.
func (d *declaration) resumeRetired(ctx context.Context) error {
	id := func(i int) string { return d.obsolete[i].id }
	return d.Commits.Each(ctx, commit.Changes{
		Jobs: len(d.obsolete), ID: id,
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			return raftfsm.Unpause(id(i), old.Job, old.State, d.Now().UnixNano()), nil
		},
		Done: func(int, *raftfsm.Command, *raftfsm.Result, error) error { return nil },
	})
}

// retire returns the command that retires a job which is no longer declared: it starts nothing new, and is
// removed when its executions have ended.
func (d *declaration) retire(id string, stored planner.StoredJob) *raftfsm.Command {
	now := d.Now()
	put := &raftfsm.Put{
		Job: id, Definition: raftfsm.Retire(stored.Job.Definition),
		// The command is rejected as stale if these three values have changed since they were read.
		BaseVersion: stored.Job.Version, BaseDue: stored.Due(), BaseWithdrawn: stored.State.Withdrawn,
		// Due times that have passed without an execution still get a record in the history.
		Overdue: d.DueTimes.UnrecordedUpTo(id, stored, now, store.Reason_REASON_DELETED),
	}
	note := fmt.Sprintf("%s no longer declares it", d.Owner)
	return &raftfsm.Command{Now: now.UnixNano(), Actor: d.Actor, Note: note, Body: &raftfsm.Command_Put{Put: put}}
}
