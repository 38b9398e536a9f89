package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// cancel ends an execution. A waiting one ends at once. A running one has its context canceled,
// or ends in the ledger at once when Terminate is set.
func (e *entry) cancel(c *command.Cancel) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil {
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	}
	if c.UnlessStarted && x.Status != store.Status_STATUS_CANCELED && (x.Status != store.Status_STATUS_PENDING || x.Attempts > 0) {
		return conflict("execution %s has started or ended (%s)", c.Job, c.Execution, x.Status), nil
	}
	if x.Status != store.Status_STATUS_PENDING {
		return &command.Result{Status: x.Status}, nil
	}
	if x.Wait == store.Wait_WAIT_ASSIGNED && c.Terminate {
		e.revokeToken(c.Job, c.Execution, x, store.Reason_REASON_REQUEST)
		err = e.endExecution(s, c.Execution, x, store.Status_STATUS_TERMINATED, store.Reason_REASON_REQUEST)
	} else {
		err = e.requestCancel(s, c.Execution, x, store.Reason_REASON_REQUEST)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveJob(s)
}

// requestCancel ends a waiting execution, and has the context of a running one canceled.
func (e *entry) requestCancel(s *jobState, exec string, x *store.Execution, reason store.Reason) error {
	if x.Wait != store.Wait_WAIT_ASSIGNED {
		return e.endExecution(s, exec, x, store.Status_STATUS_CANCELED, reason)
	}
	if x.Cancel {
		return nil
	}
	x.Cancel, x.Reason = true, reason
	e.eff.Canceled = append(e.eff.Canceled, holding(s.id, exec, x, reason))
	return e.tx.PutExecution(s.id, exec, x)
}
