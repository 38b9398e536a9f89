package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
)

// backfillJSON is the body of a backfill.
type backfillJSON struct {
	From    time.Time       `json:"from" doc:"the first instant"`
	To      time.Time       `json:"to" doc:"the last instant; both are included"`
	Overlap chronos.Overlap `json:"overlap,omitempty" doc:"default buffer_all: one after the other"`
	Note    string          `json:"note,omitempty" doc:"kept with the executions"`
	DryRun  bool            `json:"dry_run,omitempty" doc:"create nothing, and answer with the due times"`
	Track   bool            `json:"track,omitempty" doc:"answer with an ID, and count how the executions end; needs feature level 4, from which on all backfills are counted"`
}

type backfilledJSON struct {
	Count int         `json:"count" doc:"how many executions were made"`
	ID    string      `json:"id,omitempty" doc:"of the backfill, if it was to be tracked"`
	Due   []time.Time `json:"due,omitempty" doc:"the due times that would run, after a dry run"`
}

// backfillJob runs a job for due times of the past.
func backfillJob(c *call) error {
	var body backfillJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	req := chronos.BackfillRequest{
		From: body.From, To: body.To, Overlap: body.Overlap, Key: c.r.Header.Get("Idempotency-Key"), Note: body.Note, DryRun: body.DryRun,
	}
	if !body.DryRun && !body.Track { // Backfill needs no record of progress, so it also works during an upgrade
		n, err := c.sched().Backfill(c.ctx, c.id, req)
		if err != nil {
			return err
		}
		return c.send(backfilledJSON{Count: n})
	}
	out, err := c.sched().StartBackfill(c.ctx, c.id, req)
	if err != nil {
		return err
	}
	return c.send(backfilledJSON{Count: out.Created, ID: out.ID, Due: out.Due})
}

type backfillsJSON struct {
	Items []backfillProgressJSON `json:"items" doc:"newest first, at most 20"`
}

// backfillProgressJSON is how far a backfill has come.
type backfillProgressJSON struct {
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

// listBackfills answers with the newest backfills of a job.
func listBackfills(c *call) error {
	all, err := c.sched().Backfills(c.ctx, c.id)
	if err != nil {
		return err
	}
	out := backfillsJSON{Items: []backfillProgressJSON{}}
	for _, b := range all {
		out.Items = append(out.Items, backfillProgressJSON(b))
	}
	return c.send(out)
}

// cancelBackfillJSON is the body of a request to cancel a backfill.
type cancelBackfillJSON struct {
	Backfill string `json:"backfill" doc:"its ID or Idempotency-Key"`
	Started  bool   `json:"started,omitempty" doc:"also cancel executions that have started"`
}

type canceledBackfillJSON struct {
	Count int `json:"count" doc:"how many executions were canceled"`
}

// cancelBackfill cancels executions of a backfill, and answers with their number.
func cancelBackfill(c *call) error {
	var body cancelBackfillJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	n, err := c.sched().CancelBackfill(c.ctx, c.id, body.Backfill, chronos.CancelBackfillOptions{Started: body.Started})
	if err != nil {
		return err
	}
	return c.send(canceledBackfillJSON{n})
}
