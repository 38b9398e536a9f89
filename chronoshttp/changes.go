package chronoshttp

import (
	"cmp"
	"iter"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// listChanges lists who changed jobs.
func listChanges(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	out := apijson.Changes{Recorded: true, Items: []apijson.JobChange{}}
	last := ""
	list := func(after chronos.JobChange, n int) iter.Seq2[chronos.JobChange, error] {
		return c.sched().Changes(c.ctx, chronos.ChangeQuery{Job: c.param("job"), After: cmp.Or(after.ID, c.param("cursor")), Limit: n})
	}
	for change, err := range readOn(limit+1, list) {
		if err != nil {
			return err
		}
		if !c.canRead(cmp.Or(change.Job, AllJobs)) { // a restore or erasure has totals of all jobs
			continue
		}
		if len(out.Items) == limit {
			out.NextCursor = last
			break
		}
		last = change.ID
		out.Items = append(out.Items, apijson.JobChange{
			Kind: change.Kind, At: change.At, Job: change.Job, Erased: change.Erased, Version: change.Version, Actor: change.Actor, Note: change.Note,
		})
	}
	return c.send(out)
}
