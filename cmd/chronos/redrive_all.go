package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// redriveFlags are the flags of "chronos redrive".
type redriveFlags struct {
	bulk
	wait, startOver, failedSteps bool
}

// redriveAll runs the selected runs again, by default the failed ones.
func (c *command) redriveAll(ctx context.Context, a *api, f *redriveFlags, query url.Values) error {
	selected, err := c.selectRedrivable(ctx, a, query)
	if err != nil {
		return err
	}
	if f.dryRun {
		return c.previewRedrive(ctx, a, selected, f.failedSteps)
	}
	var watched watchedRuns
	if f.wait {
		if watched, err = a.watch(ctx, selected.query); err != nil {
			return err
		}
	}
	if f.failedSteps {
		selected.query = with(selected.query, "failed_steps", "true")
	}
	result := selected.result()
	result.Changed, err = a.changeBatch(ctx, selected, ":redrive")
	if err != nil {
		return err
	}
	if err := c.reportRedriven(result, f.emptyText("no run")); err != nil {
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

// selectRedrivable returns the batch that a redrive makes of a query.
func (c *command) selectRedrivable(ctx context.Context, a *api, query url.Values) (batch, error) {
	if !query.Has("expired") { // the default of a redrive, but not of the counts and lists
		query = with(query, "expired", "false")
	}
	b, err := c.selectBatch(ctx, a, query, unsuccessful)
	if err != nil {
		return b, err
	}
	if !b.query.Has("ended_to") { // a time from --until is in the past, and so is bound enough
		b.query = with(b.query, "ended_to", timeParam(b.counts.At)) // only what was counted
	}
	if err := a.leaveOutSettled(ctx, &b); err != nil {
		return b, err
	}
	if b.needNeverRan, err = a.countNeverRun(ctx, b); err != nil {
		return b, err
	}
	err = a.countExpired(ctx, &b)
	return b, err
}

// previewRedrive is the dry run of a batch. It names the risks of the redrive.
func (c *command) previewRedrive(ctx context.Context, a *api, b batch, failedSteps bool) error {
	var further []string
	if b.needNeverRan > 0 {
		further = append(further, neverRanText(b.needNeverRan))
	}
	if err := c.previewWithCauses(ctx, a, b, further...); err != nil {
		return err
	}
	if err := c.reportExpired(b.expired); err != nil {
		return err
	}
	if err := c.reportFailedStepsRisk(failedSteps && b.matched.Count > 0); err != nil {
		return err
	}
	return c.reportLeftOut(b)
}

// leaveOut removes from a batch the runs for which a filter of the API is true, and returns their number. It removes
// none if the user has selected by that filter.
func (a *api) leaveOut(ctx context.Context, b *batch, filter string) (int, error) {
	if b.query.Has(filter) {
		return 0, nil
	}
	counts, err := a.countRuns(ctx, with(b.query, filter, "true"), countMax)
	n := total(counts).Count
	b.query = with(b.query, filter, "false")
	b.matched.Count = max(0, b.matched.Count-n)
	return n, err
}

// leaveOutSettled removes from a batch the runs that need no repair. Somebody may have done a dismissed run's work by hand.
func (a *api) leaveOutSettled(ctx context.Context, b *batch) (err error) {
	if b.replaced, err = a.leaveOut(ctx, b, "replaced"); err != nil {
		return err
	}
	if b.dismissed, err = a.leaveOut(ctx, b, "dismissed"); err != nil {
		return err
	}
	if err := a.leaveOutUnwanted(ctx, b); err != nil {
		return err
	}
	return a.countDueTimes(ctx, b)
}

// leaveOutUnwanted removes from a batch what no bulk redrive runs.
func (a *api) leaveOutUnwanted(ctx context.Context, b *batch) error {
	wanted := with(b.query, "wanted", "true")
	counts, err := a.countRuns(ctx, wanted, countMax)
	if n := total(counts).Count; err == nil && n < b.matched.Count {
		b.unwanted = b.matched.Count - n
		b.matched.Count = n
		b.query = wanted
	}
	return err
}

func (c *command) reportLeftOut(b batch) (err error) {
	if c.json {
		return nil
	}
	if b.replaced > 0 {
		err = c.say("%s left out, because newer triggers have replaced that work.", runsAre(b.replaced))
	}
	if err == nil && b.dismissed > 0 && b.query.Has("never_ran") {
		err = c.say("Dismissed due times are left out; they run only by their IDs.")
	} else if err == nil && b.dismissed > 0 {
		err = c.say("%s dismissed, and left out; --dismissed selects such runs.", runsAre(b.dismissed))
	}
	if err == nil && b.unwanted > 0 {
		err = c.paragraph(runsAre(b.unwanted)+" left out: skipped on purpose, backfilled, or of a schedule that is gone or has ended. To run one anyway, name its ID from: chronos runs -v", "")
	}
	if err == nil && b.expiredLeftOut > 0 {
		err = c.paragraph(runsAre(b.expiredLeftOut)+` left out, because that work has expired. --expired selects such runs: to give them up with "chronos dismiss", or to run them anyway.`, "")
	}
	return err
}

// countNeverRun counts the runs of a batch that stand for due times that never ran. Unlike triggers, these need
// --never-ran.
func (a *api) countNeverRun(ctx context.Context, b batch) (n int, err error) {
	statuses := slices.DeleteFunc(slices.Clone(b.query["status"]), func(s string) bool { return !slices.Contains(neverRunStatuses, s) })
	if len(statuses) == 0 || b.query.Has("never_ran") {
		return 0, nil
	}
	for _, origin := range []string{"schedule", "backfill"} {
		if b.query.Has("origin") && b.query.Get("origin") != origin {
			continue
		}
		counts, err := a.countRuns(ctx, with(with(b.query, "status", statuses...), "origin", origin), countMax)
		if err != nil {
			return 0, err
		}
		n += counts.Other.Count
	}
	return n, nil
}

func neverRanText(n int) string {
	return runsAre(n) + " for due times that never ran. To run those, add --never-ran."
}

// reportRedriven tells a person how many runs were redriven, and how many were left.
func (c *command) reportRedriven(r batchResult, emptyText string) error {
	switch {
	case c.json:
		return nil
	case r.Matched+r.Replaced+r.Dismissed+r.Unwanted+r.ExpiredLeftOut == 0:
		return c.say("%s", emptyText)
	}
	text := runsAre(r.Changed) + " redriven."
	if r.NeedNeverRan > 0 {
		text += " " + neverRanText(r.NeedNeverRan)
	}
	if left := r.Matched - r.Changed - r.NeedNeverRan; left > 0 {
		text += fmt.Sprintf(" %s left, for example because the job is deleted; a redrive of one such execution says why.", runsAre(left))
	}
	if err := c.paragraph(text, ""); err != nil {
		return err
	}
	return c.reportExpired(r.Expired)
}

// watchedRuns are runs whose ends a command waits for.
type watchedRuns struct {
	ids   map[string]bool
	late  lateRuns   // takes the place of ids for work that never ran
	query url.Values // selects them in any status, and few others
}

// watch notes the runs that a query selects.
func (a *api) watch(ctx context.Context, query url.Values) (w watchedRuns, err error) {
	if query.Has("never_ran") {
		return a.watchLate(ctx, query)
	}
	w = watchedRuns{ids: map[string]bool{}, query: maps.Clone(query)}
	for _, changing := range []string{"status", "ended_from", "ended_to", "error_group", "error", "replaced", "dismissed", "owed", "wanted", "expired", "kept_steps", "payload"} {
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
	if len(w.ids)+len(w.late) == 0 || most == 0 {
		return nil, nil
	}
	enough := errors.New("enough")
	err = eachItem(a.list(ctx, "/executions", with(with(w.query, "status", statuses...), "sync", "true"), 0, nil), func(x run) error {
		if w.ids[x.ID] || w.late.has(x) {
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
	backoff := sleep.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for {
		unfinished, err := w.find(ctx, a, unfinishedStatuses, 1)
		if err != nil {
			return err
		}
		if len(unfinished) == 0 {
			break
		}
		if x := unfinished[0]; time.Since(start) >= silentWait && x.Status != "running" && string(x.Waiting)+x.Missing != reportedState {
			reportedState = string(x.Waiting) + x.Missing
			c.sayWaiting(ctx, a, x)
		}
		if err := sleep.For(ctx, backoff.Next()); err != nil {
			return err
		}
	}
	total := cmp.Or(len(w.ids), result.Changed)
	failed, err := w.find(ctx, a, redrivableStatuses, total)
	if err != nil {
		return err
	}
	n := len(failed)
	result.Unsuccessful = &n
	switch {
	case c.json:
		err = c.printJSON(result)
	case n > 0:
		err = c.say("%d of %d did not succeed, such as: %s", n, total, outcomeText(failed[0]))
		if err == nil {
			err = c.printBelow(failed[0].restOfFailure())
		}
	case total > 0:
		err = c.say("%s succeeded.", plural(total, "run"))
	}
	if err == nil && (n > 0 || (w.late != nil && result.Changed < result.Matched)) {
		return badResult("")
	}
	return err
}
