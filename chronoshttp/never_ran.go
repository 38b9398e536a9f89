package chronoshttp

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var (
	paramNeverRan = param{name: "never_ran", kind: "boolean", doc: "true: only due times, and runs after other jobs, that were skipped, missed or dropped; executions:redrive runs them only with it"}
	paramOwed     = param{name: "owed", kind: "boolean", doc: "true: only what a finding counts: no later run has made up for it; also a failure that keeps its group paused"}
	paramWanted   = param{name: "wanted", kind: "boolean", doc: "true: not what was left out on purpose, is backfilled, or belongs to a schedule that is removed or has ended before it; executions:redrive always adds this"}
)

func countNeverRan(c *call) error {
	q, bound, err := c.boundedQuery()
	if err != nil {
		return err
	}
	if q.ID == "" {
		q.Expired = cmp.Or(q.Expired, new(bool)) // as RedriveAll does
	}
	out, err := c.countLateRuns(q, bound)
	if err != nil {
		return err
	}
	out.PayloadsHidden = c.payloadsHidden
	return c.send(out)
}

// countLateRuns is the dry run of RedriveAll with Query.NeverRan, except that a nil Query.Expired selects both. It counts up
// to bound records.
func (c *call) countLateRuns(q chronos.Query, bound int) (apijson.NeverRan, error) {
	out := apijson.NeverRan{At: time.Now().UTC()}
	q.NeverRan = true
	q.Wanted = true
	q.Dismissed = cmp.Or(q.Dismissed, new(bool))
	read := 0
	for x, err := range c.sched().Executions(c.ctx, q) {
		if err != nil {
			return out, err
		}
		if !c.canRead(x.Job) {
			continue
		}
		if read == bound {
			out.IsFloor = true
			break
		}
		read++
		runs := 1
		if x.Count > 1 || x.Parents > 1 {
			if runs, err = bridge.Of(c.sched()).CountLateRuns(x.ID, q.From, q.To); err != nil {
				return out, err
			}
		}
		out.Count += runs
		if x.Due.Before(q.From) || (!q.To.IsZero() && x.RangeTo.After(q.To)) {
			out.InCutRanges += runs
		} else {
			out.Records++
		}
	}
	return out, nil
}
