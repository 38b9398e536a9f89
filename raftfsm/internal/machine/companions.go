package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An execution can have companions: records with data that would make its own record large. These are
// the payload of a trigger, a checkpoint, and what attempts have logged. They go when nobody needs them any more, at the latest
// with the execution's record.

// companionsMax is how many companions one Prune removes. Each of them can have 256 KiB.
const companionsMax = 32

// countCompanions counts the companions of an execution that has ended.
func (e *entry) countCompanions(x *store.Execution) (n int) {
	if command.LevelOf(e.applied) < command.Level4 { // they went with the end
		return 0
	}
	for _, has := range []bool{x.HasPayload, x.HasCheckpoint, x.HasLogs} {
		if has {
			n++
		}
	}
	return n
}

// removeCompanions removes the companions of an execution whose record is about to be removed.
func (e *entry) removeCompanions(s *jobState, exec string, x *store.Execution) error {
	if x.HasLogs {
		if err := e.tx.DeleteLogs(s.id, exec); err != nil {
			return err
		}
	}
	if err := e.removeCheckpoint(s, exec, x); err != nil || !x.HasPayload {
		return err
	}
	return e.tx.DeletePayload(s.id, exec)
}

// removeUnneeded removes the companions that an execution does not need after its end. One that can be
// run again keeps them. The caller writes the execution.
func (e *entry) removeUnneeded(s *jobState, exec string, x *store.Execution) error {
	again := canRunAgain(x.Status) && s.job != nil && s.job.Generation == x.Generation
	if !again {
		if err := e.removeCheckpoint(s, exec, x); err != nil {
			return err
		}
	}
	if !x.HasPayload {
		return nil
	}
	if command.LevelOf(e.applied) >= command.Level4 {
		if again {
			return nil
		}
		x.HasPayload = false
		p, err := e.tx.Payload(s.id, exec)
		if err != nil {
			return err
		}
		e.removedBytes += len(p.GetData())
	}
	return e.tx.DeletePayload(s.id, exec)
}

// canRunAgain reports whether an execution that has ended with a status can be run again.
func canRunAgain(status store.Status) bool {
	return failed(status) || status == store.Status_STATUS_CANCELED || status == store.Status_STATUS_TERMINATED
}

// lostPayload reports whether an execution had a payload of its own that is not there any more: it ended
// below feature level 4.
func (e *entry) lostPayload(c *command.Redrive, x *store.Execution) (bool, error) {
	if !x.HasPayload {
		return false, nil
	}
	p, err := e.tx.Payload(c.Job, c.Execution)
	return p == nil, err
}
