package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// JobChange is one change of a job.
type JobChange struct {
	Kind    chronos.EventKind `json:"kind" doc:"job.put, job.deleted, job.paused or job.resumed; without the parameter job also restored, for the restore of a backup, and erased"`
	At      time.Time         `json:"at" doc:"when it was committed"`
	Job     string            `json:"job" doc:"which job; empty for a restore and an erasure"`
	Erased  int               `json:"erased,omitempty" doc:"how many executions an erasure has removed"`
	Version uint64            `json:"version" doc:"of the job, after the change"`
	Actor   string            `json:"actor,omitempty" doc:"who asked for it; chronos: a policy of the job"`
	Note    string            `json:"note,omitempty" doc:"and why"`
}

// Changes is a page of changes of jobs.
type Changes struct {
	Recorded   bool        `json:"recorded" doc:"always true"`
	Items      []JobChange `json:"items" doc:"newest first"`
	NextCursor string      `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// NotableChange is a deployment, a bulk action, or a quick series of calls by one actor.
type NotableChange struct {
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

// NotableChanges is a page of notable changes.
type NotableChanges struct {
	Recorded   bool            `json:"recorded" doc:"always true"`
	Items      []NotableChange `json:"items" doc:"newest first"`
	NextCursor string          `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}
