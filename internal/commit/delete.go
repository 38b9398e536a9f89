package commit

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
)

// DeleteInSteps commits the command that deletes a job, and then those that end the rest of its executions.
func (c *Call) DeleteInSteps(ctx context.Context, id string, first func(planner.StoredJob) (*raftfsm.Command, error)) error {
	last, err := c.Commit(ctx, Change{Job: id, Command: first})
	if errors.Is(err, errs.ErrConflict) && last.Res.GetCount() > 0 { // in a refusal, Count is the number of triggers or schedules
		return fmt.Errorf("%w: %s", errs.ErrTriggersWaiting, last.Res.Text)
	}
	for err == nil && last.Res.Count > 0 {
		last, err = c.Commit(ctx, Fixed(continueDeletion(id)))
		if errors.Is(err, errs.ErrNotFound) || errors.Is(err, errs.ErrConflict) {
			return nil // another call has ended the rest, or the job was put again
		}
	}
	return err
}

// continueDeletion makes the command that ends more executions of a deleted job. It expects version 0, no
// job, and so spares one that somebody has put again.
func continueDeletion(id string) *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Delete{Delete: &raftfsm.Delete{Job: id, HasExpect: true}}}
}

// waitsForDeletion reports whether a Put is stale because a deleted job with its ID has executions left.
func waitsForDeletion(res *raftfsm.Result) bool {
	return res.Code == raftfsm.Code_CODE_STALE && res.Count > 0
}
