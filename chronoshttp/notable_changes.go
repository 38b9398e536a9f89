package chronoshttp

import (
	"cmp"
	"errors"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

var paramNote = param{name: "note", kind: "string", doc: "why, for changes:notable; at most 1 KiB"}

var notableRoutes = []route{{
	method: "GET", path: base + "/changes:notable", action: ActionRead, name: "listNotableChanges",
	doc:    "List deployments, bulk actions, edits and pauses across jobs, newest first, without the creation and routine removal of jobs",
	status: http.StatusOK, result: notableChangesJSON{}, run: listNotableChanges,
	query: []param{
		{name: "kind", kind: "string", many: true, enum: chronos.ChangeKind(""), doc: "only of one of these"},
		{name: "from", kind: "time", doc: "begun at this time or later"},
		{name: "to", kind: "time", doc: "begun at this time or earlier"},
		paramLimit, paramCursor, paramSync,
	},
}}

// notableChangeJSON is a deployment, a bulk action, or a quick series of calls by one actor.
type notableChangeJSON struct {
	ID        string             `json:"id" doc:"the same on every node"`
	Kind      chronos.ChangeKind `json:"kind" doc:"what happened"`
	At        time.Time          `json:"at" doc:"when it began"`
	LastAt    time.Time          `json:"last_at" doc:"when it last had an effect"`
	Actor     string             `json:"actor,omitempty" doc:"who asked for it; chronos: a policy of the job"`
	Note      string             `json:"note,omitempty" doc:"and why"`
	Count     int                `json:"count" doc:"how many jobs or executions it has changed so far; of a deployment, the length of nodes"`
	Jobs      []string           `json:"jobs,omitempty" doc:"the first five jobs that it has affected"`
	MoreJobs  bool               `json:"more_jobs,omitempty" doc:"it has affected further jobs"`
	Group     string             `json:"group,omitempty" doc:"the group that the call has named"`
	Selection string             `json:"selection,omitempty" doc:"what else the call has selected by, in words; absent for a series of calls"`
	Owner     string             `json:"owner,omitempty" doc:"the program that was deployed, or has declared jobs"`
	Release   string             `json:"release,omitempty" doc:"of a deployment"`
	Nodes     []string           `json:"nodes,omitempty" doc:"the first 32 nodes that have started that release"`
	Erased    bool               `json:"erased,omitempty" doc:"an erasure has removed a name or a text from it"`
}

// notableChangesJSON is a page of notable changes.
type notableChangesJSON struct {
	Recorded   bool                `json:"recorded" doc:"false: they are recorded from feature level 6 on, and the cluster does not use that yet"`
	Items      []notableChangeJSON `json:"items" doc:"newest first"`
	NextCursor string              `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// listNotableChanges answers with one page of notable changes.
func listNotableChanges(c *call) error {
	limit, limitErr := c.pageSize()
	from, fromErr := c.timeParam("from")
	to, toErr := c.timeParam("to")
	if err := cmp.Or(limitErr, fromErr, toErr); err != nil {
		return err
	}
	q := chronos.NotableChangeQuery{From: from, To: to, After: c.param("cursor")}
	for _, kind := range c.params("kind") {
		q.Kinds = append(q.Kinds, chronos.ChangeKind(kind))
	}
	out := notableChangesJSON{Recorded: true, Items: []notableChangeJSON{}}
	list := func(after chronos.NotableChange, n int) iter.Seq2[chronos.NotableChange, error] {
		q.After = cmp.Or(after.ID, q.After)
		q.Limit = n
		return c.sched().NotableChanges(c.ctx, q)
	}
	for change, err := range readOn(limit+1, list) {
		if errors.Is(err, chronos.ErrConflict) {
			out.Recorded = false
			break
		}
		if err != nil {
			return renameField(renameField(err, "NotableChangeQuery.After", "cursor"), "NotableChangeQuery.Kinds", "kind")
		}
		if !c.canReadChange(change) {
			continue
		}
		if len(out.Items) == limit {
			out.NextCursor = out.Items[limit-1].ID
			break
		}
		out.Items = append(out.Items, notableChangeJSON(change))
	}
	return c.send(out)
}

// canReadChange reports whether the caller may read each job that a change has affected. If the change does not list
// all of these jobs, the caller must be allowed to read AllJobs.
func (c *call) canReadChange(change chronos.NotableChange) bool {
	if len(change.Jobs) == 0 || change.MoreJobs {
		return c.canRead(AllJobs)
	}
	return !slices.ContainsFunc(change.Jobs, func(job string) bool { return !c.canRead(job) })
}
