package chronoshttp

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos"
)

// addPruned says in a page of executions how far back its list is complete.
func (c *call) addPruned(out *executionsJSON, q chronos.Query) (err error) {
	out.PrunedUpTo, err = c.sched().PrunedUpTo(c.ctx, q)
	if out.PrunedUnknown = errors.Is(err, chronos.ErrConflict); out.PrunedUnknown {
		return nil
	}
	if err == nil && !c.mayLearnPruned(q.Job) {
		out.PrunedUpTo, out.PrunedUnknown = time.Time{}, true
	}
	return err
}

// mayLearnPruned reports whether the caller may see what PrunedUpTo returns for a job. Unless that exists, it is the end
// of an execution of any job.
func (c *call) mayLearnPruned(job string) bool {
	_, err := c.sched().Get(c.ctx, job)
	return err == nil || c.canRead(AllJobs)
}
