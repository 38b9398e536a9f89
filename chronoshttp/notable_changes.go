package chronoshttp

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var paramNote = param{name: "note", kind: "string", doc: "why, for changes:notable; at most 1 KiB"}

var notableRoutes = []route{{
	method: "GET", path: base + "/changes:notable", action: ActionRead, name: "listNotableChanges",
	doc:    "List deployments, bulk actions, edits and pauses across jobs, newest first, without the creation and routine removal of jobs",
	status: http.StatusOK, result: apijson.NotableChanges{}, run: listNotableChanges,
	query: []param{
		{name: "kind", kind: "string", many: true, enum: chronos.ChangeKind(""), doc: "only of one of these"},
		{name: "from", kind: "time", doc: "begun at this time or later"},
		{name: "to", kind: "time", doc: "begun at this time or earlier"},
		{name: "fold", kind: "boolean", doc: "true: of changes that keep recurring, such as a program's routine calls, list only the newest, and count the others in its folded"},
		paramLimit, paramCursor, paramSync,
	},
}}

// listNotableChanges answers with one page of notable changes.
func listNotableChanges(c *call) error {
	limit, limitErr := c.pageSize()
	from, fromErr := c.timeParam("from")
	to, toErr := c.timeParam("to")
	folds, foldErr := c.isTrue("fold")
	if err := cmp.Or(limitErr, fromErr, toErr, foldErr); err != nil {
		return err
	}
	q := chronos.NotableChangeQuery{From: from, To: to, After: c.param("cursor")}
	for _, kind := range c.params("kind") {
		q.Kinds = append(q.Kinds, chronos.ChangeKind(kind))
	}
	out := apijson.NotableChanges{Recorded: true, Items: []apijson.NotableChange{}}
	changes := c.readableChanges(q, limit+1)
	if folds {
		changes = c.foldedChanges(q)
	}
	for change, err := range changes {
		if err != nil {
			return renameField(renameField(err, "NotableChangeQuery.After", "cursor"), "NotableChangeQuery.Kinds", "kind")
		}
		if len(out.Items) == limit {
			out.NextCursor = out.Items[limit-1].ID
			break
		}
		out.Items = append(out.Items, change)
	}
	return c.send(out)
}

// readableChanges lists the changes of a query that the caller may read. Its first read takes expected of them.
func (c *call) readableChanges(q chronos.NotableChangeQuery, expected int) iter.Seq2[apijson.NotableChange, error] {
	list := func(after chronos.NotableChange, n int) iter.Seq2[chronos.NotableChange, error] {
		q.After = cmp.Or(after.ID, q.After)
		q.Limit = n
		return c.sched().NotableChanges(c.ctx, q)
	}
	return func(yield func(apijson.NotableChange, error) bool) {
		for change, err := range readOn(expected, list) {
			if (err != nil || c.canReadChange(change)) && !yield(showNotableChange(change), err) {
				return
			}
		}
	}
}

func showNotableChange(c chronos.NotableChange) apijson.NotableChange {
	return apijson.NotableChange{
		ID: c.ID, Kind: c.Kind, At: c.At, LastAt: c.LastAt, Actor: c.Actor, Note: c.Note, Count: c.Count, Jobs: c.Jobs, MoreJobs: c.MoreJobs,
		Group: c.Group, Selection: c.Selection, Owner: c.Owner, Release: c.Release, Nodes: c.Nodes, Erased: c.Erased,
	}
}

// canReadChange reports whether the caller may read each job that a change has affected. If the change does not list
// all of these jobs, the caller must be allowed to read AllJobs.
func (c *call) canReadChange(change chronos.NotableChange) bool {
	if len(change.Jobs) == 0 || change.MoreJobs {
		return c.canRead(AllJobs)
	}
	return !slices.ContainsFunc(change.Jobs, func(job string) bool { return !c.canRead(job) })
}
