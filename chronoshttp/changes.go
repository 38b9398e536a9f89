package chronoshttp

import (
	"cmp"
	"errors"
	"iter"
	"time"

	"github.com/chronos-go/chronos"
)

// jobChangeJSON is one change of a job.
type jobChangeJSON struct {
	Kind    chronos.EventKind `json:"kind" doc:"job.put, job.deleted, job.paused or job.resumed; without the parameter job also restored, for the restore of a backup, and erased"`
	At      time.Time         `json:"at" doc:"when it was committed"`
	Job     string            `json:"job" doc:"which job; empty for a restore and an erasure"`
	Erased  int               `json:"erased,omitempty" doc:"how many executions an erasure has removed"`
	Version uint64            `json:"version" doc:"of the job, after the change"`
	Actor   string            `json:"actor,omitempty" doc:"who asked for it; chronos: a policy of the job"`
	Note    string            `json:"note,omitempty" doc:"and why"`
}

// changesJSON is a page of them.
type changesJSON struct {
	Recorded   bool            `json:"recorded" doc:"false: changes are recorded from feature level 4 on, and the cluster does not use that yet"`
	Items      []jobChangeJSON `json:"items" doc:"newest first"`
	NextCursor string          `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// listChanges lists who changed jobs.
func listChanges(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	out := changesJSON{Recorded: true, Items: []jobChangeJSON{}}
	last := ""
	list := func(after chronos.JobChange, n int) iter.Seq2[chronos.JobChange, error] {
		return c.sched().Changes(c.ctx, chronos.ChangeQuery{Job: c.param("job"), After: cmp.Or(after.ID, c.param("cursor")), Limit: n})
	}
	for change, err := range readOn(limit+1, list) {
		if errors.Is(err, chronos.ErrConflict) {
			out.Recorded = false // the cluster is below feature level 4, and records no changes
			break
		}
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
		out.Items = append(out.Items, jobChangeJSON{
			Kind: change.Kind, At: change.At, Job: change.Job, Erased: change.Erased, Version: change.Version, Actor: change.Actor, Note: change.Note,
		})
	}
	return c.send(out)
}
