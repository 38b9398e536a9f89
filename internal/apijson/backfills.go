package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// Backfill is the body of a backfill.
type Backfill struct {
	From    time.Time       `json:"from" doc:"the first instant"`
	To      time.Time       `json:"to" doc:"the last instant; both are included"`
	Overlap chronos.Overlap `json:"overlap,omitempty" doc:"default buffer_all: one after the other"`
	Note    string          `json:"note,omitempty" doc:"kept with the executions"`
	DryRun  bool            `json:"dry_run,omitempty" doc:"create nothing, and answer with the due times"`
	Track   bool            `json:"track,omitempty" doc:"answer with the ID of the backfill, under which it counts how its executions end"`
}

// Backfilled is the answer to a backfill.
type Backfilled struct {
	Count int         `json:"count" doc:"how many executions were made"`
	ID    string      `json:"id,omitempty" doc:"of the backfill, if it was to be tracked"`
	Due   []time.Time `json:"due,omitempty" doc:"the due times that would run, after a dry run"`
}

// Backfills has the backfills of a job.
type Backfills struct {
	Items []BackfillProgress `json:"items" doc:"newest first, at most 20"`
}

// BackfillProgress is how far a backfill has come.
type BackfillProgress struct {
	ID        string    `json:"id" doc:"for :cancel-backfill"`
	At        time.Time `json:"at" doc:"when it was started"`
	Actor     string    `json:"actor,omitempty" doc:"who asked"`
	First     time.Time `json:"first" doc:"its first due time"`
	Last      time.Time `json:"last" doc:"its last due time"`
	Waiting   int       `json:"waiting" doc:"executions that wait"`
	Running   int       `json:"running" doc:"executions that run"`
	Succeeded int       `json:"succeeded" doc:"executions that succeeded"`
	Failed    int       `json:"failed" doc:"or timed out, or lost"`
	Canceled  int       `json:"canceled" doc:"or terminated"`
	Skipped   int       `json:"skipped" doc:"or missed, or dropped"`
}

// CancelBackfill is the body of a request to cancel a backfill.
type CancelBackfill struct {
	Backfill string `json:"backfill" doc:"its ID or Idempotency-Key"`
	Started  bool   `json:"started,omitempty" doc:"also cancel executions that have started"`
}

// CanceledBackfill is the answer to a request to cancel a backfill.
type CanceledBackfill struct {
	Count int `json:"count" doc:"how many executions were canceled"`
}
