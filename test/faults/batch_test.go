package faults

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// A BatchQueue among the jobs of a campaign. To the journal, each item is a trigger with attempts of its own, so the checks
// of other jobs apply to it. Its payload is the ID of the call that has enqueued it.

// batchPlan stands for the BatchQueue, which the children define and nobody puts.
var batchPlan = &plan{Job: "batch", Overlap: chronos.OverlapAllowAll}

// defineBatch defines the BatchQueue if the campaign has one. It has so many attempts that each item succeeds in the end.
func (c *child) defineBatch() {
	if !c.cfg.Batch {
		return
	}
	c.batch = chronos.BatchQueue(c.scheduler, chronos.Job{
		ID: batchPlan.Job, Parallel: 3, Batch: chronos.Batch{Size: 6, Wait: 150 * time.Millisecond},
		Retry: chronos.Retry{MaxAttempts: 1000, Initial: 20 * time.Millisecond, Max: 200 * time.Millisecond},
	}, c.handleBatch)
}

// enqueueItem enqueues the item of a call, in one of three groups or in none. A repeated call chooses the same.
func (c *child) enqueueItem(ctx context.Context, callID string) (chronos.Execution, error) {
	groups := []string{"", "", "a", "b", "c"}
	group := groups[crc32.ChecksumIEEE([]byte(callID))%uint32(len(groups))]
	return c.batch.Trigger(ctx, callID, chronos.TriggerRequest{Key: callID, Group: group})
}

// enqueueItems enqueues an item about every 30 ms until ctx ends. The previous process may have left the job paused.
func (c *child) enqueueItems(ctx context.Context) {
	job := batchPlan.Job
	if j, err := c.scheduler.Get(context.WithoutCancel(ctx), job); err == nil && j.State.Paused {
		c.loggedCall("resume", job, nil, func(ctx context.Context, _ string, _ *event) error { return c.scheduler.Resume(ctx, job) })
	}
	for sleep(ctx, time.Duration(c.random(60))*time.Millisecond) {
		c.loggedCall("trigger", job, nil, func(ctx context.Context, callID string, ack *event) error {
			x, err := c.enqueueItem(ctx, callID)
			ack.Exec = x.ID
			return err
		})
	}
}

// enqueueItems enqueues an item about every 30 ms, on any node, until stop.
func (w *callers) enqueueItems() {
	rng := random(w.c.t)
	w.wg.Go(func() {
		for sleep(w.untilStop, time.Duration(rng.IntN(60))*time.Millisecond) {
			w.call(opTrigger, batchPlan, rng.IntN(3))
		}
	})
}

// handleBatch writes the start and the end of each item to the journal. One call in ten fails, and one item in ten.
func (c *child) handleBatch(ctx context.Context, items []*chronos.Item[string]) (err error) {
	eventOf := func(kind string, it *chronos.Item[string]) event {
		x := it.Execution
		return event{
			Kind: kind, Seq: it.Payload, Count: len(items),
			Job: x.Job, Exec: x.ID, Attempt: x.Attempt, Token: x.FencingToken, Gen: x.Generation, Version: x.Version,
		}
	}
	for _, it := range items {
		c.journal.write(eventOf("start", it))
	}
	if !sleep(ctx, time.Duration(c.random(400))*time.Millisecond) {
		err = ctx.Err()
	} else if c.random(10) == 0 {
		err = errors.New("the call fails")
	}
	for _, it := range items {
		end := eventOf("end", it)
		switch {
		case err != nil:
			end.Text = err.Error()
		case c.random(10) == 0:
			end.Text = "the item fails"
			it.Fail(errors.New(end.Text))
		default:
			end.Text = "ok"
		}
		c.journal.write(end)
	}
	return err
}

// checkItems checks that each item of a BatchQueue runs with its own payload, and can only end with a success. That it has
// a record, and that its handler has succeeded, checkRequests and checkStarts have checked.
func (k *checker) checkItems(id string, j *jobDump) {
	if !j.IsBatch {
		return
	}
	keys := map[string]string{}
	for _, r := range j.Rows {
		keys[r.ID] = r.Key
		if mayGoOn := !k.settled && r.Status == chronos.StatusPending; r.Status != chronos.StatusSucceeded && !mayGoOn {
			k.fault("lost", id, r.Due, "item %s has not succeeded: %s", r.Key, r)
		}
	}
	for _, e := range k.byJob[id] {
		if key, ok := keys[e.Exec]; ok && e.Kind == "start" && e.Seq != key {
			k.fault("lost", id, e.T, "item %s has the payload of another: %s", key, e)
		}
	}
}

// batchControl takes what a campaign has found at its end, and loses an item of it in each way once. The checker must notice.
func batchControl(t *testing.T, k *checker) {
	t.Helper()
	id := batchPlan.Job
	journal, found := k.byJob[id], k.dump.Jobs[id]
	at := slices.IndexFunc(journal, func(e event) bool { return e.Kind == "start" && e.Count > 1 && k.ackedAt[e.Exec] != 0 })
	if at < 0 {
		t.Fatal("no call had several items: this test proves nothing")
	}
	exec := journal[at].Exec
	row := slices.IndexFunc(found.Rows, func(r rowDump) bool { return r.ID == exec })
	neverRan := func(events []event) []event {
		return slices.DeleteFunc(events, func(e event) bool { return e.Exec == exec && e.Kind != "ack" })
	}
	const untouched = "nothing"
	for name, spoil := range map[string]func([]event, *jobDump) []event{
		untouched:                  func(events []event, _ *jobDump) []event { return events },
		"a success without a call": func(events []event, _ *jobDump) []event { return neverRan(events) },
		"an item without a trace": func(events []event, j *jobDump) []event {
			j.Rows = slices.Delete(j.Rows, row, row+1)
			return neverRan(events)
		},
		"an item that is given up": func(events []event, j *jobDump) []event {
			j.Rows[row].Status = chronos.StatusFailed
			return events
		},
		"another payload": func(events []event, _ *jobDump) []event {
			events[at].Seq = "another"
			return events
		},
	} {
		j := *found
		j.Rows = slices.Clone(j.Rows)
		events := spoil(slices.Clone(journal), &j)
		const settled = true
		violations := check(events, &dump{At: k.dump.At, Jobs: map[string]*jobDump{id: &j}}, settled).violations
		if (len(violations) == 0) != (name == untouched) {
			t.Errorf("control: for %s, the checker finds %+v", name, violations)
		}
	}
	t.Log(batchFigures(found))
}

// batchFigures says what the items of a BatchQueue went through.
func batchFigures(j *jobDump) string {
	interrupted := 0
	for _, r := range j.Rows {
		interrupted += btoi(slices.Contains(r.Ends, chronos.StatusLost))
	}
	return fmt.Sprintf("%d items of a BatchQueue have succeeded, %d of them after the loss of a call", len(j.Rows), interrupted)
}
