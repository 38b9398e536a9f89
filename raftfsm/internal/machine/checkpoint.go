package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An attempt can save how far it has come, so that the next attempt of its execution continues from
// there. The checkpoint goes when the execution has succeeded. Otherwise it goes with the execution's
// record, because a redrive continues from it, too.

// saveCheckpoint saves a checkpoint of the newest attempt. It refuses one of any other attempt.
func (e *entry) saveCheckpoint(c *command.Checkpoint) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isNewest(x, c.Token) {
		return fenced(c.Token), nil
	}
	if x.HasCheckpoint {
		old, err := e.tx.Checkpoint(c.Job, c.Execution)
		if err != nil {
			return nil, err
		}
		if old.GetToken() == c.Token && old.GetNumber() >= c.Number { // a newer call has overtaken this one
			return &command.Result{}, nil
		}
	} else {
		x.HasCheckpoint = true
		if err := e.tx.PutExecution(c.Job, c.Execution, x); err != nil {
			return nil, err
		}
	}
	return &command.Result{Changed: true}, e.tx.PutCheckpoint(c.Job, c.Execution, &store.Checkpoint{
		Data: c.Data, At: e.now, Version: x.Version, Attempt: x.Attempts, Token: c.Token, Number: c.Number,
	})
}

// removeCheckpoint removes the checkpoint of an execution, if it has one. The caller writes or removes
// the execution.
func (e *entry) removeCheckpoint(s *jobState, exec string, x *store.Execution) error {
	if !x.HasCheckpoint {
		return nil
	}
	x.HasCheckpoint = false
	c, err := e.tx.Checkpoint(s.id, exec)
	if err != nil {
		return err
	}
	e.removedBytes += len(c.GetData())
	return e.tx.DeleteCheckpoint(s.id, exec)
}
