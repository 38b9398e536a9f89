package chronoshttp

import (
	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// backfillJob runs a job for due times of the past.
func backfillJob(c *call) error {
	var body apijson.Backfill
	if err := c.readBody(&body); err != nil {
		return err
	}
	req := chronos.BackfillRequest{
		From: body.From, To: body.To, Overlap: body.Overlap, Key: c.r.Header.Get("Idempotency-Key"), Note: body.Note, DryRun: body.DryRun,
	}
	if !body.DryRun && !body.Track { // the answer then has no ID
		n, err := c.sched().Backfill(c.ctx, c.id, req)
		if err != nil {
			return err
		}
		return c.send(apijson.Backfilled{Count: n})
	}
	out, err := c.sched().StartBackfill(c.ctx, c.id, req)
	if err != nil {
		return err
	}
	return c.send(apijson.Backfilled{Count: out.Created, ID: out.ID, Due: out.Due})
}

// listBackfills answers with the newest backfills of a job.
func listBackfills(c *call) error {
	all, err := c.sched().Backfills(c.ctx, c.id)
	if err != nil {
		return err
	}
	out := apijson.Backfills{Items: []apijson.BackfillProgress{}}
	for _, b := range all {
		out.Items = append(out.Items, apijson.BackfillProgress(b))
	}
	return c.send(out)
}

// cancelBackfill cancels executions of a backfill, and answers with their number.
func cancelBackfill(c *call) error {
	var body apijson.CancelBackfill
	if err := c.readBody(&body); err != nil {
		return err
	}
	n, err := c.sched().CancelBackfill(c.ctx, c.id, body.Backfill, chronos.CancelBackfillOptions{Started: body.Started})
	if err != nil {
		return err
	}
	return c.send(apijson.CanceledBackfill{Count: n})
}
