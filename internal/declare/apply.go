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
			mine := string(owner) == d.Owner
			_, declared := d.Index[string(job.ID)]
			switch {
			case mine && !declared:
				d.obsolete = append(d.obsolete, obsolete{string(job.ID), job.Version})
			case !mine && declared && (len(owner) > 0 || d.Adopt != nil):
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
	slices.SortFunc(foreign, func(a, b Owned) int { return d.Index[a.Job] - d.Index[b.Job] })
	return d.Foreign(foreign)
}

// chooseObsolete asks the caller (Remove) which of the jobs that are no longer declared are
// removed. Without Remove, all of them are.
func (d *declaration) chooseObsolete(ctx context.Context) error {
	if d.Remove == nil {
		return nil
	}
	var out []obsolete
	for _, one := range d.obsolete {
		remove, version, err := d.Remove(ctx, one.id)
		if err != nil {
			return err
		}
		if remove {
			out = append(out, obsolete{one.id, version})
		}
	}
	d.obsolete = out
	return nil
}

// adoptForeign asks the caller (Adopt) for each declared job of another owner whether this owner
// takes it. It returns those that keep their owner.
func (d *declaration) adoptForeign(ctx context.Context, foreign []Owned) (rest []Owned, err error) {
	if d.Adopt == nil {
		return foreign, nil
	}
	for _, one := range foreign {
		adopt, exists, err := d.Adopt(ctx, one.Job)
		switch {
		case err != nil:
			return nil, err
		case adopt:
			d.adopted[one.Job] = true
		case exists:
			rest = append(rest, one)
		}
	}
	return rest, nil
}

// mayChange reports whether the owner may change a job.
func (d *declaration) mayChange(id string, job *store.Job) bool {
	owner := OwnerOf(job.GetDefinition())
	return job == nil || owner == d.Owner || owner == "" && d.Adopt == nil || d.adopted[id]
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
			d.steps[i].done, d.steps[i].err = true, err
			return nil
		},
	})
	if err != nil {
		return err
	}
	var failed []Failure
	for i, step := range d.steps {
		if step.err != nil {
			failed = append(failed, Failure{i, d.Jobs[i], step.err})
		}
	}
	if len(failed) > 0 {
		return d.Failed(failed)
	}
	return nil
}

// putCommand returns the command that adds or changes a job, nil if the job is as it is declared.
// The first call for a job notes which case applies: a retry may see the effect of its own command.
func (d *declaration) putCommand(ctx context.Context, i int, old planner.StoredJob) (*raftfsm.Command, error) {
	if !d.mayChange(d.Jobs[i], old.Job) {
		return nil, d.Taken(Owned{d.Jobs[i], OwnerOf(old.Job.Definition)})
	}
	cmd, err := d.Put(ctx, i, old)
	if err != nil || d.steps[i].change != unseen {
		return cmd, err
	}
	switch {
	case cmd == nil: // or it has ended
		d.steps[i].change = unchanged
	case old.Job == nil:
		d.steps[i].change = added
	default:
		d.steps[i].change = changed
	}
	return cmd, nil
}

// retireObsolete retires the jobs that are no longer declared: they start nothing new, and are
// removed when their last execution has ended. A job that was changed meanwhile stays.
func (d *declaration) retireObsolete(ctx context.Context) error {
	if d.removed == nil {
		d.removed = make(map[string]bool, len(d.obsolete))
	}
	paused := false
	var failed []error
	id := func(i int) string { return d.obsolete[i].id }
	err := d.Commits.Each(ctx, commit.Changes{
		Jobs: len(d.obsolete), ID: id,
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			if old.Job == nil || old.Job.Version != d.obsolete[i].version {
				return nil, nil // somebody has removed it, or declared it again
			}
			paused = paused || old.State.Paused
			if old.State.Paused || store.Unfinished(old.State) > 0 {
				d.watchRetiring(id(i))
			}
			if raftfsm.Retired(old.Job.Definition) {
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
	if err = errors.Join(err, errors.Join(failed...)); err != nil || !paused {
		return err
	}
	return d.resumeRetired(ctx)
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

// retire returns the command after which a job starts nothing new, and is removed when its
// executions have ended. Like a deletion, it records due times that have passed without a fire.
func (d *declaration) retire(id string, old planner.StoredJob) *raftfsm.Command {
	now := d.Now()
	put := &raftfsm.Put{
		Job: id, Definition: raftfsm.Retire(old.Job.Definition),
		BaseVersion: old.Job.Version, BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn,
		Overdue: d.DueTimes.UnrecordedUpTo(id, old, now, store.Reason_REASON_DELETED),
	}
	note := fmt.Sprintf("%s no longer declares it", d.Owner)
	return &raftfsm.Command{Now: now.UnixNano(), Actor: d.Actor, Note: note, Body: &raftfsm.Command_Put{Put: put}}
}
