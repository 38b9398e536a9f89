package chronoshttp

import (
	"context"
	"math"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

func cancelExecutions(c *call) error {
	if err := c.recognizeRepeats(); err != nil {
		return err
	}
	return c.changeExecutions(c.sched().CancelAll)
}

var (
	paramExpired     = param{name: "expired", kind: "boolean", doc: "only those that have ended without success and are past the expires of their job, except backfills and due times that must each run; or only the others, which is the default of executions:redrive and executions:never-ran unless id is given"}
	paramKeptSteps   = param{name: "kept_steps", kind: "boolean", doc: "true: only those that have failed again after a redrive that has kept the errors of their failed steps"}
	paramFailedSteps = param{name: "failed_steps", kind: "boolean", doc: "true: repeat all steps that have failed, even one whose fallback has succeeded"}
)

func redriveExecutions(c *call) error {
	failedSteps, err := c.isTrue(paramFailedSteps.name)
	if err != nil {
		return err
	}
	neverRan, err := c.isTrue(paramNeverRan.name)
	if err != nil {
		return err
	}
	if failedSteps && neverRan {
		return invalid(paramFailedSteps.name, "has no meaning with never_ran, because what never ran has no steps")
	}
	return c.changeExecutions(func(ctx context.Context, q chronos.Query) (int, error) {
		return bridge.CallsOf(c.sched()).RedriveAll(ctx, q, failedSteps)
	})
}

func retryExecutions(c *call) error { return c.changeExecutions(c.sched().RetryNow) }

func dismissExecutions(c *call) error { return c.changeExecutions(c.sched().DismissAll) }

// changeExecutions makes a call for the executions that the parameters of a request select.
func (c *call) changeExecutions(change func(context.Context, chronos.Query) (int, error)) error {
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	if q.Limit, err = c.number("limit", 0, 1, math.MaxInt32); err != nil {
		return err
	}
	c.bounds.Selected = c.h.limits.selected
	ctx := bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Jobs = c.bulkFilter })
	n, err := change(ctx, q)
	if err != nil {
		return renameField(err, "Query", "query")
	}
	return c.send(apijson.Changed{Count: n, PayloadsHidden: c.payloadsHidden})
}

// bulkFilter reports whether a bulk call includes the executions of a job. It skips a job that the caller may not read, as a
// list does. If the caller may read the job, but not change it, bulkFilter refuses the whole call.
func (c *call) bulkFilter(job string) (bool, error) {
	a := Access{Action: c.route.action, Job: job}
	err := c.ask(a)
	if err != nil && c.canRead(job) {
		return false, c.h.refusal(c.r, a, err)
	}
	return err == nil, c.failure
}
