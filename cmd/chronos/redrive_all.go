package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"
)

// redriveFlags are the flags of "chronos redrive".
type redriveFlags struct {
	bulk
	wait, startOver bool
}

// redriveAll runs the selected runs again, by default the failed ones.
func (c *command) redriveAll(ctx context.Context, f *redriveFlags, args []string) error {
	query, err := f.query(c, args)
	if err != nil {
		return err
	}
	a, err := f.connect(ctx, c)
	if err != nil {
		return err
	}
	defer a.close()
	selected, err := c.selectBatch(ctx, a, query, unsuccessful)
	if err != nil {
		return err
	}
	if !selected.query.Has("ended_to") { // a time from --until is in the past, and so is bound enough
		selected.query = with(selected.query, "ended_to", timeParam(selected.counts.At)) // only what was counted
	}
	if err := a.leaveOutSettled(ctx, &selected); err != nil {
		return err
	}
	if selected.needBackfill, err = a.countNeverRun(ctx, selected); err != nil {
		return err
	}
	if f.dryRun {
		causes, err := a.errorLines(ctx, selected.query)
		if err != nil {
			return err
		}
		if selected.needBackfill > 0 {
			causes = append(causes, backfillText(selected.needBackfill))
		}
		if err := c.preview(ctx, a, selected, causes); err != nil {
			return err
		}
		return c.reportLeftOut(selected)
	}
	var watched watchedRuns
	if f.wait {
		if watched, err = a.watch(ctx, selected.query); err != nil {
			return err
		}
	}
	result := batchResult{Matched: selected.matched.N, NeedBackfill: selected.needBackfill, Replaced: selected.replaced, Dismissed: selected.dismissed}
	result.Changed, err = a.changeBatch(ctx, selected, ":redrive")
	if err != nil {
		return err
	}
	if err := c.reportRedriven(result, emptyListText("no run", f.cmd, args)); err != nil {
		return err
	}
	if err := c.reportLeftOut(selected); err != nil {
		return err
	}
	if f.wait {
		return c.awaitBatch(ctx, a, watched, result)
	}
	if c.json {
		return c.printJSON(result)
	}
	return nil
}

// leaveOut removes from a batch the runs for which a filter of the API is true, and returns their number. It removes
// none if the user has selected by that filter, or if the server is too old to have it.
func (a *api) leaveOut(ctx context.Context, b *batch, filter string) (int, error) {
	if b.query.Has(filter) {
		return 0, nil
	}
	counts, err := a.countRuns(ctx, with(b.query, filter, "true"), countMax)
	if isUnknownCall(err) {
		return 0, nil
	}
	n := counts.total().N
	b.query = with(b.query, filter, "false")
	b.matched.N = max(0, b.matched.N-n)
	return n, err
}

// leaveOutSettled removes from a batch the runs that need no repair. Somebody may have done a dismissed run's work by hand.
func (a *api) leaveOutSettled(ctx context.Context, b *batch) (err error) {
	if b.replaced, err = a.leaveOut(ctx, b, "replaced"); err != nil {
		return err
	}
	b.dismissed, err = a.leaveOut(ctx, b, "dismissed")
	return err
}

func (c *command) reportLeftOut(b batch) (err error) {
	if c.json {
		return nil
	}
	if b.replaced > 0 {
		err = c.say("%s left out, because newer triggers have replaced that work.", runsAre(count{N: b.replaced}))
	}
	if err == nil && b.dismissed > 0 {
		err = c.say("%s dismissed, and left out; --dismissed selects such runs.", runsAre(count{N: b.dismissed}))
	}
	return err
}

// countNeverRun counts the runs of a batch that stand for due times that never ran. Unlike triggers, these cannot
// be redriven.
func (a *api) countNeverRun(ctx context.Context, b batch) (n int, err error) {
	statuses := slices.DeleteFunc(slices.Clone(b.query["status"]), func(s string) bool { return !slices.Contains(neverRunStatuses, s) })
	if len(statuses) == 0 {
		return 0, nil
	}
	for _, origin := range []string{"schedule", "backfill"} {
		counts, err := a.countRuns(ctx, with(with(b.query, "status", statuses...), "origin", origin), countMax)
		if err != nil {
			return 0, err
		}
		n += counts.Other.N
	}
	return n, nil
}

func backfillText(n int) string {
	return runsAre(count{N: n}) + " for due times that never ran. Those cannot be redriven, and need a backfill in the dashboard or the API."
}

// reportRedriven tells a person how many runs were redriven, and how many were left.
func (c *command) reportRedriven(r batchResult, emptyText string) error {
	switch {
	case c.json:
		return nil
	case r.Matched+r.Replaced+r.Dismissed == 0:
		return c.say("%s", emptyText)
	}
	text := runsAre(count{N: r.Changed}) + " redriven."
	if r.NeedBackfill > 0 {
		text += " " + backfillText(r.NeedBackfill)
	}
	if left := r.Matched - r.Changed - r.NeedBackfill; left > 0 {
		text += fmt.Sprintf(" %s left, for example because the job is deleted; a redrive of one such execution says why.", runsAre(count{N: left}))
	}
	return c.paragraph(text, "")
}

// watchedRuns are runs whose ends a command waits for.
type watchedRuns struct {
	ids   map[string]bool
	query url.Values // selects them in any status, and few others
}

// watch notes the runs that a query selects.
func (a *api) watch(ctx context.Context, query url.Values) (w watchedRuns, err error) {
	w = watchedRuns{ids: map[string]bool{}, query: maps.Clone(query)}
	for _, changing := range []string{"status", "ended_from", "ended_to", "error_group", "error", "replaced", "dismissed"} {
		w.query.Del(changing)
	}
	err = eachItem(a.list(ctx, "/executions", query, 0, nil), func(x run) error { // newest due time first
		if len(w.ids) == 0 {
			w.query.Set("to", timeParam(x.Due))
		}
		w.query.Set("from", timeParam(x.Due))
		w.ids[x.ID] = true
		return nil
	})
	return w, err
}

// find returns up to most of the watched runs that have one of some statuses.
func (w watchedRuns) find(ctx context.Context, a *api, statuses []string, most int) (found []run, err error) {
	if len(w.ids) == 0 {
		return nil, nil
	}
	enough := errors.New("enough")
	err = eachItem(a.list(ctx, "/executions", with(with(w.query, "status", statuses...), "sync", "true"), 0, nil), func(x run) error {
		if w.ids[x.ID] {
			found = append(found, x)
		}
		if len(found) == most {
			return enough
		}
		return nil
	})
	if errors.Is(err, enough) {
		err = nil
	}
	return found, err
}

// awaitBatch waits until the watched runs have ended, and reports how. It looks for those that have not succeeded,
// because retention may remove the others meanwhile.
func (c *command) awaitBatch(ctx context.Context, a *api, w watchedRuns, result batchResult) error {
	start := time.Now()
	reportedState := ""
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		unfinished, err := w.find(ctx, a, unfinishedStatuses, 1)
		if err != nil {
			return err
		}
		if len(unfinished) == 0 {
			break
		}
		if x := unfinished[0]; time.Since(start) >= silentWait && x.Status != "running" && x.Waiting+x.Missing != reportedState {
			reportedState = x.Waiting + x.Missing
			c.sayWaiting(ctx, a, x)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	failed, err := w.find(ctx, a, redrivableStatuses, len(w.ids))
	if err != nil {
		return err
	}
	n := len(failed)
	result.Unsuccessful = &n
	switch {
	case c.json:
		err = c.printJSON(result)
	case n > 0:
		err = c.say("%d of %d did not succeed, such as: %s", n, len(w.ids), outcomeText(failed[0]))
	case len(w.ids) > 0:
		err = c.say("%s succeeded.", plural(len(w.ids), "run"))
	}
	if err == nil && n > 0 {
		return badResult("")
	}
	return err
}
