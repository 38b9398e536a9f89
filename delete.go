package chronos

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Delete removes the job. Its unfinished executions end as canceled: the contexts of running
// handlers end, and their results are refused. Its history and versions stay readable as long
// as Retention says. A job that is later put under the same ID is a new generation, which
// nothing old affects.
//
// While triggers wait for their time (TriggerRequest.At), Delete changes nothing and returns
// ErrTriggersWaiting with their number. DeleteWith can drop them.
func (s *Scheduler) Delete(ctx context.Context, id string) error {
	return s.delete(ctx, id, DeleteOptions{})
}

// DeleteOptions has the options of DeleteWith.
type DeleteOptions struct {
	// Version is the Job.Version that the caller last saw. If the job has another one by now,
	// it is not deleted (ErrConflict). Default: any.
	Version uint64
	// DropTriggers cancels triggers that wait for their time.
	DropTriggers bool
}

// DeleteWith is Delete with options.
func (s *Scheduler) DeleteWith(ctx context.Context, id string, o DeleteOptions) error {
	if o.Version == MustNotExist {
		return invalid("DeleteOptions.Version", "must be the Job.Version that a read gave")
	}
	return s.delete(ctx, id, o)
}

// DeleteIf is Delete on the condition that the job still has the version that the caller last
// saw. Otherwise it returns ErrConflict.
func (s *Scheduler) DeleteIf(ctx context.Context, id string, version uint64) error {
	if version == 0 || version == MustNotExist {
		return invalid("version", "is required: the Job.Version that a read gave")
	}
	return s.delete(ctx, id, DeleteOptions{Version: version})
}

// delete removes a job and ends its executions.
func (s *Scheduler) delete(ctx context.Context, id string, o DeleteOptions) error {
	if err := checkID("id", id); err != nil {
		return err
	}
	for {
		cmd, err := s.deleteCommand(ctx, id, o.DropTriggers)
		if err != nil {
			return err
		}
		body := cmd.GetDelete()
		body.HasExpect, body.ExpectVersion = o.Version != 0, o.Version
		res, err := s.commitCall(ctx, cmd)
		switch {
		case refusedForTriggers(res, err):
			return fmt.Errorf("%w: %s", ErrTriggersWaiting, res.Text)
		case err != nil:
			return err
		case res.Code == raftfsm.Code_CODE_STALE:
			continue // the job has changed since it was read, and nothing was done
		case hasExecutionsLeft(res):
			return s.endRemainingExecutions(ctx, id, o.DropTriggers)
		}
		return nil
	}
}

// endRemainingExecutions repeats the Delete command for a deleted job until all its executions have
// ended, because one command ends only a limited number.
func (s *Scheduler) endRemainingExecutions(ctx context.Context, id string, dropTriggers bool) error {
	const versionOfNoJob = 0
	for {
		cmd, err := s.deleteCommand(ctx, id, dropTriggers)
		if err != nil {
			return err
		}
		body := cmd.GetDelete()
		body.HasExpect, body.ExpectVersion = true, versionOfNoJob // spares a job that was put again
		res, err := s.commitCall(ctx, cmd)
		switch {
		case errors.Is(err, ErrNotFound), errors.Is(err, ErrConflict):
			return nil // another call has removed the rest, or the job was put again
		case err != nil:
			return err
		case res.Code != raftfsm.Code_CODE_STALE && !hasExecutionsLeft(res):
			return nil
		}
	}
}

// refusedForTriggers reports whether a Delete was refused because triggers wait. Count is their number.
func refusedForTriggers(res *raftfsm.Result, err error) bool {
	return errors.Is(err, ErrConflict) && res.GetCount() > 0
}

// hasExecutionsLeft reports whether an accepted Delete has left executions for another one to end.
func hasExecutionsLeft(res *raftfsm.Result) bool { return res.Count != 0 }

// deleteCommand makes the command that deletes a job. It records due times that passed while no node
// was running, because nothing would record them after the deletion. The three Base fields identify the
// state of the job that was read, so that the state machine can refuse an outdated command.
func (s *Scheduler) deleteCommand(ctx context.Context, id string, dropTriggers bool) (*raftfsm.Command, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	old, err := s.readJob(id)
	if err != nil {
		return nil, err
	}
	now := s.now()
	unrecordedDueTimes := s.dueTimes.UnrecordedUpTo(id, old, now, store.Reason_REASON_DELETED)
	body := &raftfsm.Delete{
		Job: id, BaseVersion: old.Job.GetVersion(), BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn,
		Overdue:      unrecordedDueTimes,
		DropTriggers: dropTriggers && s.node.Level() >= raftfsm.Level4, // triggers with a time exist only from this level on
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Delete{Delete: body}}, nil
}
