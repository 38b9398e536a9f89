package chronoshttp

import (
	"context"
	"math"

	"github.com/chronos-go/chronos"
)

// changedJSON is the answer to a call for many executions.
type changedJSON struct {
	Count int `json:"count" doc:"how many executions the call has changed"`
}

func cancelExecutions(c *call) error {
	return c.changeExecutions(c.sched().CancelAll, chronos.StatusPending, chronos.StatusRunning)
}

func redriveExecutions(c *call) error {
	return c.changeExecutions(c.sched().RedriveAll, chronos.StatusFailed, chronos.StatusTimedOut, chronos.StatusLost, chronos.StatusCanceled,
		chronos.StatusTerminated, chronos.StatusSkipped, chronos.StatusMissed, chronos.StatusDropped)
}

// changeExecutions makes a call for the executions that the parameters of a request select. The call changes only
// those with one of the statuses affected.
func (c *call) changeExecutions(change func(context.Context, chronos.Query) (int, error), affected ...chronos.Status) error {
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	if q.Limit, err = c.number("limit", 0, 1, math.MaxInt32); err != nil {
		return err
	}
	if err := c.authorizeEachJob(q, affected); err != nil {
		return err
	}
	n, err := change(c.ctx, q)
	if err != nil {
		return renameField(err, "Query", "query")
	}
	return c.send(changedJSON{Count: n})
}

// authorizeEachJob refuses a request without a job unless the caller may make it for each job that it affects. A
// Config.Authorize may let a request without a job pass, because it expects a list.
func (c *call) authorizeEachJob(q chronos.Query, affected []chronos.Status) error {
	if q.Job != "" {
		return nil
	}
	if err := c.sched().Sync(c.ctx); err != nil { // the call sees what other nodes have acknowledged
		return err
	}
	if q.Limit = 0; len(q.Status) == 0 {
		q.Status = affected
	}
	allowed := map[string]bool{}
	for x, err := range c.sched().Executions(c.ctx, q) {
		if err != nil {
			return err
		}
		if allowed[x.Job] {
			continue
		}
		if _, refused := c.h.authorize(c.r, Access{Action: c.route.action, Job: x.Job}); refused != nil {
			return *refused
		}
		allowed[x.Job] = true
	}
	return nil
}
