package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// addPruned adds to a page the time up to which retention may have removed executions of the query.
func (c *call) addPruned(out *apijson.Executions, q chronos.Query) (err error) {
	out.PrunedUpTo, err = c.sched().PrunedUpTo(c.ctx, q)
	if err == nil && !c.mayLearnPruned(q.Job) {
		out.PrunedUpTo = time.Time{}
		out.PrunedUnknown = true
	}
	return err
}

// mayLearnPruned reports whether the caller may see what PrunedUpTo returns for a job. If the job does not exist, that
// time comes from an execution of any job, so the caller must be allowed to read all jobs.
func (c *call) mayLearnPruned(job string) bool {
	_, err := c.sched().Get(c.ctx, job)
	return err == nil || c.canRead(AllJobs)
}
