package chronos

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// An operator decides by what a page shows, and a colleague may act before the request arrives. So these calls do one
// thing, and only to the state that their caller has seen.

// UnskipRun takes back the SkipRun for a due time. Unlike Resume, it ends no pause. It returns ErrConflict if that run is
// not the next one.
func (m moduleCalls) UnskipRun(ctx context.Context, id string, due time.Time) error {
	c, err := m.s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if due.IsZero() {
		return invalid("due", "is required: the JobState.SkipDue that a read gave")
	}
	if err := m.s.commits.CatchUp(ctx); err != nil {
		return err
	}
	unskip := commit.Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		switch {
		case old.Job == nil:
			return nil, noJob(id)
		case old.State.Paused:
			return nil, fmt.Errorf("%w: job %q is paused, so it has no next run; it stays paused", ErrConflict, id)
		case old.State.NextDue != due.UnixNano():
			return nil, fmt.Errorf("%w: this run of job %q is not the next one any more", ErrConflict, id)
		case old.State.SkipDue != old.State.NextDue:
			return nil, nil
		}
		// No job has the base version 0, so the state machine of every feature level refuses this command as stale if
		// the job is paused by then.
		return &raftfsm.Command{Body: &raftfsm.Command_Resume{Resume: &raftfsm.Resume{Job: id}}}, nil
	}}
	for {
		// A command that has changed nothing may have come after the run was skipped. The next round tells.
		if o, err := c.Commit(ctx, unskip); err != nil || o.Cmd == nil || o.Res.Changed {
			return err
		}
	}
}

// ResumeIf is Resume for a paused job, unless check refuses its state. It reports whether it has ended a pause. A job
// that is not paused keeps its SkipRun.
func (m moduleCalls) ResumeIf(ctx context.Context, id string, check func(*store.Schedule) error) (resumed bool, err error) {
	c, err := m.s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return false, err
	}
	if err := m.s.commits.CatchUp(ctx); err != nil {
		return false, err
	}
	o, err := c.Commit(ctx, commit.Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		if old.Job != nil {
			if !old.State.Paused {
				return nil, nil
			}
			if err := check(old.State); err != nil {
				return nil, err
			}
		}
		return m.s.resumeCommand(id, old)
	}})
	return o.Res.GetChanged(), err
}

// RollbackFrom is Rollback for a job that is at the version current, and otherwise returns ErrConflict. With 0, the job
// may be at any version.
func (m moduleCalls) RollbackFrom(ctx context.Context, id string, current, version uint64) (Job, error) {
	c, err := m.s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return Job{}, err
	}
	if err := m.s.commits.CatchUp(ctx); err != nil {
		return Job{}, err
	}
	o, err := c.Commit(ctx, commit.Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		if old.Job != nil && current != 0 && old.Job.Version != current {
			return nil, fmt.Errorf("%w: job %q is at version %d, not %d", ErrConflict, id, old.Job.Version, current)
		}
		return m.s.rollbackCommand(ctx, c, id, version, old)
	}})
	if err != nil || o.Cmd == nil {
		return Job{}, err
	}
	return m.s.jobAfterPut(o), nil
}
