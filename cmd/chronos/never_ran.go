package main

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// neverRan reports whether a record is for due times, or runs after other jobs, that were left out.
func (x run) neverRan() bool {
	return x.Origin != "trigger" && isAmong(x.Status, neverRunStatuses)
}

// countNeverRan counts the due times that --never-ran selects. The server counts either the expired ones or the others.
func (a *api) countNeverRan(ctx context.Context, query url.Values) (sum apijson.NeverRan, err error) {
	parts := query["expired"]
	if len(parts) == 0 {
		parts = []string{"false", "true"}
	}
	query = with(query, "up_to", strconv.Itoa(countMax))
	for _, expired := range parts {
		var n apijson.NeverRan
		if err := a.get(ctx, "/executions:never-ran?"+with(query, "expired", expired).Encode(), &n); err != nil {
			return sum, err
		}
		sum.Count += n.Count
		sum.Records += n.Records
		sum.InCutRanges += n.InCutRanges
		sum.IsFloor = sum.IsFloor || n.IsFloor
	}
	return sum, nil
}

// countDueTimes lets a batch of --never-ran count due times instead of records.
func (a *api) countDueTimes(ctx context.Context, b *batch) error {
	if !b.query.Has("never_ran") {
		return nil
	}
	n, err := a.countNeverRan(ctx, b.query)
	b.matched = apijson.Count{Count: n.Count, IsFloor: n.IsFloor}
	b.records = n.Records
	b.inCutRanges = n.InCutRanges
	return err
}

// countSelected counts the runs that a query selects. With --never-ran, it counts due times instead of records.
func (a *api) countSelected(ctx context.Context, query url.Values) (int, error) {
	if query.Has("never_ran") {
		n, err := a.countNeverRan(ctx, query)
		return n.Count, err
	}
	counts, err := a.countRuns(ctx, query, countMax)
	return total(counts).Count, err
}

// lateRuns recognizes the runs that a redrive makes of records that never ran. They get their IDs only then.
type lateRuns map[series][]period

type (
	series struct{ job, group, origin string }
	period struct{ from, to time.Time }
)

func (x run) series() series { return series{x.Job, x.Group, string(x.Origin)} }

// dueTimes returns when the runs that a record stands for are due.
func (x run) dueTimes() period {
	switch {
	case x.Parents > 1 && x.Reason == "paused": // each is due when its parent has ended
		return period{x.Due, x.EndedAt}
	case x.RangeTo.After(x.Due):
		return period{x.Due, x.RangeTo}
	}
	return period{x.Due, x.Due}
}

func (l lateRuns) has(x run) bool {
	hasDue := func(p period) bool { return !x.Due.Before(p.from) && !x.Due.After(p.to) }
	return !x.neverRan() && slices.ContainsFunc(l[x.series()], hasDue)
}

// watchLate is watch for --never-ran.
func (a *api) watchLate(ctx context.Context, query url.Values) (watchedRuns, error) {
	w := watchedRuns{late: lateRuns{}, query: url.Values{}}
	for _, lasting := range []string{"job", "kind", "labels", "group", "origin"} {
		if query.Has(lasting) {
			w.query[lasting] = query[lasting]
		}
	}
	err := eachItem(a.list(ctx, "/executions", query, 0, nil), func(x run) error { // newest due time first
		w.late[x.series()] = append(w.late[x.series()], x.dueTimes())
		w.query.Set("from", timeParam(x.Due))
		return nil
	})
	return w, err
}

// runsOf returns for how many runs a record that never ran stands.
func (a *api) runsOf(ctx context.Context, x run) (int, error) {
	if x.Parents <= 1 || x.Reason != "paused" {
		return x.Count, nil
	}
	var j job
	err := a.get(ctx, jobPath(x.Job, ""), &j)
	if follow := j.Definition.Follow; follow != nil && follow.Each {
		return x.Parents, nil
	}
	return 1, err
}

// followRange reports the redrive of a record that stands for n runs, and may wait for all of them.
func (c *command) followRange(ctx context.Context, a *api, x run, n int, wait bool) error {
	result := batchResult{Matched: n, Changed: n}
	if x.Expired {
		result.Expired = n
	}
	if err := c.reportRedriven(result, ""); err != nil {
		return err
	}
	switch {
	case wait:
		w := watchedRuns{late: lateRuns{x.series(): {x.dueTimes()}}, query: url.Values{"job": {x.Job}, "from": {timeParam(x.Due)}}}
		return c.awaitBatch(ctx, a, w, result)
	case c.json:
		return c.printJSON(result)
	}
	return nil
}
