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
		{name: "fold", kind: "boolean", doc: "true: of changes that keep recurring, such as a program's routine calls, list only the newest, and count the others in its folded"},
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
	Selection string             `json:"selection,omitempty" doc:"what else the call has selected by, in words, or the old and the new schedule of a group; absent for a series of calls"`
	Owner     string             `json:"owner,omitempty" doc:"the program that was deployed, or has declared jobs"`
	Release   string             `json:"release,omitempty" doc:"of a deployment"`
	Nodes     []string           `json:"nodes,omitempty" doc:"the first 32 nodes that have started that release, or have survived a recovery"`
	Erased    bool               `json:"erased,omitempty" doc:"an erasure has removed a name or a text from it"`
	Folded    int                `json:"folded,omitempty" doc:"with fold: how many earlier changes of its kind are left out for it"`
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
	folds, foldErr := c.isTrue("fold")
	if err := cmp.Or(limitErr, fromErr, toErr, foldErr); err != nil {
		return err
	}
	q := chronos.NotableChangeQuery{From: from, To: to, After: c.param("cursor")}
	for _, kind := range c.params("kind") {
		q.Kinds = append(q.Kinds, chronos.ChangeKind(kind))
	}
	out := notableChangesJSON{Recorded: true, Items: []notableChangeJSON{}}
	changes := c.readableChanges(q, limit+1)
	if folds {
		changes = c.foldedChanges(q)
	}
	for change, err := range changes {
		if errors.Is(err, chronos.ErrConflict) {
			out.Recorded = false
			break
		}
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
func (c *call) readableChanges(q chronos.NotableChangeQuery, expected int) iter.Seq2[notableChangeJSON, error] {
	list := func(after chronos.NotableChange, n int) iter.Seq2[chronos.NotableChange, error] {
		q.After = cmp.Or(after.ID, q.After)
		q.Limit = n
		return c.sched().NotableChanges(c.ctx, q)
	}
	return func(yield func(notableChangeJSON, error) bool) {
		for change, err := range readOn(expected, list) {
			if (err != nil || c.canReadChange(change)) && !yield(showNotableChange(change), err) {
				return
			}
		}
	}
}

func showNotableChange(c chronos.NotableChange) notableChangeJSON {
	return notableChangeJSON{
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
