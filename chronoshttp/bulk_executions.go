package chronoshttp

import (
	"context"
	"math"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/caution"
)

// changedJSON is the answer to a call for many executions.
type changedJSON struct {
	Count int `json:"count" doc:"how many executions the call has changed"`
}

func cancelExecutions(c *call) error { return c.changeExecutions(c.sched().CancelAll) }

func redriveExecutions(c *call) error { return c.changeExecutions(c.sched().RedriveAll) }

// changeExecutions makes a call for the executions that the parameters of a request select.
func (c *call) changeExecutions(change func(context.Context, chronos.Query) (int, error)) error {
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	if q.Limit, err = c.number("limit", 0, 1, math.MaxInt32); err != nil {
		return err
	}
	n, err := change(caution.OnlyJobs(c.ctx, c.changes), q)
	if err != nil {
		return renameField(err, "Query", "query")
	}
	return c.send(changedJSON{Count: n})
}

// changes reports whether a call for many executions changes those of a job. It passes a job that the caller cannot
// see, as a list does. One that the caller sees, but may not change, refuses the whole call.
func (c *call) changes(job string) (bool, error) {
	switch {
	case c.may(c.route.action, job):
		return true, nil
	case c.reads(job):
		return true, c.require(Access{Action: c.route.action, Job: job})
	}
	return false, nil
}
