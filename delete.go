package chronos

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Delete removes the job. Its unfinished executions end as canceled: the contexts of running
// handlers end, and their results are refused. Its history and versions stay readable as long
// as Retention says. A job that is later put under the same ID is a new generation, which
// nothing old affects.
//
// While triggers with a time (TriggerRequest.At) have not started, even if that time has come, Delete
// changes nothing and returns ErrTriggersWaiting with their number. DeleteWith can drop them.
func (s *Scheduler) Delete(ctx context.Context, id string) error {
	return s.delete(ctx, id, DeleteOptions{})
}

// DeleteOptions has the options of DeleteWith.
type DeleteOptions struct {
	// Version is the Job.Version that the caller last saw. If the job has another one by now,
	// it is not deleted (ErrConflict). Default: any.
	Version uint64
	// DropTriggers cancels triggers with a time that have not started.
	DropTriggers bool
	// Erase does for the job what Scheduler.Erase does for a group: it also removes its executions, versions and
	// changes at once, and from the files within 24 hours. It implies DropTriggers, and also works for a job that
	// was deleted before. If not even its history is left, the call returns ErrNotFound, and the files are still purged.
	// The ID itself can stay in the files and in backups, so keep personal data out of IDs.
	Erase bool
}

// DeleteWith is Delete with options.
func (s *Scheduler) DeleteWith(ctx context.Context, id string, o DeleteOptions) error {
	if o.Version == MustNotExist {
		return invalid("DeleteOptions.Version", "must be the Job.Version that a read gave")
	}
	if o.Erase {
		return s.eraseJob(ctx, id, o.Version)
	}
	return s.delete(ctx, id, o)
}

// DeleteIf is Delete on the condition that the job still has the version that the caller last
// saw. Otherwise it returns ErrConflict.
//
// Deprecated: Use [Scheduler.DeleteWith] with DeleteOptions.Version.
func (s *Scheduler) DeleteIf(ctx context.Context, id string, version uint64) error {
	if version == 0 || version == MustNotExist {
		return invalid("version", "is required: the Job.Version that a read gave")
	}
	return s.delete(ctx, id, DeleteOptions{Version: version})
}

// delete removes a job and ends its executions. One command ends only a limited number, and its Count says
// how many are left.
func (s *Scheduler) delete(ctx context.Context, id string, o DeleteOptions) error {
	c, err := s.beginCall(ctx, checkID("id", id))
	if err != nil {
		return err
	}
	if !o.DropTriggers {
		if err := s.refuseUnstartedTriggers(ctx, id, o.Version); err != nil {
			return err
		}
	}
	return c.DeleteInSteps(ctx, id, commit.Need{}, func(old planner.StoredJob) (*raftfsm.Command, error) {
		return s.deleteCommand(id, o, old), nil
	})
}

// deleteCommand makes the command that deletes a job. It records due times that passed while no node
// was running, because nothing would record them after the deletion. The three Base fields identify the
// state of the job that was read, so that the state machine can refuse an outdated command.
func (s *Scheduler) deleteCommand(id string, o DeleteOptions, old planner.StoredJob) *raftfsm.Command {
	now := s.now()
	body := &raftfsm.Delete{
		Job: id, BaseVersion: old.Job.GetVersion(), BaseDue: old.Due(), BaseWithdrawn: old.State.Withdrawn,
		HasExpect: o.Version != 0, ExpectVersion: o.Version,
		Overdue:      s.dueTimes.UnrecordedUpTo(id, old, now, store.Reason_REASON_DELETED),
		DropTriggers: o.DropTriggers && s.node.Level() >= raftfsm.Level4, // triggers with a time exist only from this level on
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Delete{Delete: body}}
}

// refuseUnstartedTriggers returns ErrTriggersWaiting if a job has triggers with a time that have not
// started, wherever they wait. The state machine counts only those whose time has not come, and cannot
// look for the others within one log entry.
func (s *Scheduler) refuseUnstartedTriggers(ctx context.Context, id string, version uint64) error {
	if err := s.commits.CatchUp(ctx); err != nil {
		return err
	}
	var count uint64
	err := s.view(func(r *store.Reader) error {
		job, err := r.Job(id)
		if err != nil || job == nil || job.Deleted || version != 0 && version != job.Version {
			return err // the state machine answers
		}
		count, err = countUnstartedTimedTriggers(r, id)
		return err
	})
	if err != nil || count == 0 {
		return err
	}
	return fmt.Errorf("%w: job %q has %d triggers that wait for their time or their turn; drop them with it (DeleteOptions.DropTriggers), or cancel them", ErrTriggersWaiting, id, count)
}

// countUnstartedTimedTriggers counts the triggers of a job that name a time and have not started. It
// reads the ledger from the newest record back to the oldest execution that is due and unfinished.
func countUnstartedTimedTriggers(r *store.Reader, id string) (count uint64, err error) {
	st, err := r.Schedule(id)
	count = st.GetWaitingTriggers()
	due := store.Unfinished(st) - count
	if err != nil || due == 0 {
		return count, err
	}
	err = r.ExecutionsReverse(id, "", func(_ string, x *store.Execution) (more bool, _ error) {
		if x.Status == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_TRIGGER {
			due--
			if x.TriggerTime != 0 && !store.HasStarted(x) {
				count++
			}
		}
		return due > 0, nil
	})
	return count, err
}
