package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// work is the part of "chronos status" about kinds of work and blocked groups.
type work struct {
	Kinds  json.RawMessage   `json:"kinds,omitempty"`  // absent if the server does not tell
	Groups []json.RawMessage `json:"groups,omitempty"` // the oldest and the largest
	Held   apijson.Holds     `json:"held,omitzero"`

	kinds   []kind
	noKinds string // why there are none, if the user should know
	lines   []line
	stuck   []line // the lines that need attention
}

// kindsShown is how many kinds "chronos status" lists.
const kindsShown = 10

// readWork reads the kinds and the blocked groups, as far as the server shows them.
func (w *work) readWork(ctx context.Context, a *api, isStuck func(line) bool) (err error) {
	w.kinds, w.Kinds, err = a.kinds(ctx)
	var refused *apiError
	isRefusal := errors.As(err, &refused)
	switch {
	case err == nil:
	case isRefusal && refused.Status == http.StatusConflict:
		w.noKinds = "not counted yet: the jobs from before an upgrade or a restore are still being counted"
	case isRefusal && refused.Status == http.StatusForbidden: // the line "Queues" of the summary tells the user
	default:
		return err
	}
	if w.Held, err = a.holds(ctx, w.kinds); err != nil {
		return err
	}
	w.stuck, w.lines, err = a.notableLines(ctx, "", isStuck)
	for _, l := range w.lines {
		w.Groups = append(w.Groups, l.whole)
	}
	return err
}

// trueCounts corrects the counts of stored runs with the counters of the kinds. These count only due runs as waiting, and
// include the ended runs that retention has removed. But they begin at the upgrade, so for ended runs the higher number wins.
func (w *work) trueCounts(stored apijson.Counts) apijson.Counts {
	if w.Kinds == nil {
		return stored
	}
	var backlog, succeeded, failed, other int
	for _, k := range w.kinds {
		day := activity(k.LastDay)
		backlog += k.Backlog + k.held + k.Waiting[apijson.WaitingBatch]
		succeeded += day.Ended["succeeded"]
		failed += day.failed()
		other += day.endedAs("canceled", "terminated") + day.endedAs(neverRunStatuses...)
	}
	higher := func(stored apijson.Count, n int) apijson.Count {
		if n > stored.Count {
			return apijson.Count{Count: n}
		}
		return stored
	}
	n := stored
	n.Waiting = apijson.Count{Count: backlog}
	n.Succeeded = higher(n.Succeeded, succeeded)
	n.Failed = higher(n.Failed, failed)
	n.Other = higher(n.Other, other)
	return n
}

// runsText describes the unfinished runs. Those that their handlers have postponed or put to sleep count as waiting.
func (w *work) runsText(n apijson.Counts, programStopped bool) string {
	var delayed, asleep int
	for _, k := range w.kinds {
		delayed += k.Retrying
		asleep += k.Sleeping
	}
	var parts []string
	// A kind counts each wait for a further attempt, and n only those after a failure.
	if postponed := delayed - n.Retrying.Count; postponed > 0 && !n.Retrying.IsFloor {
		n.Waiting.Count += postponed
		parts = append(parts, fmt.Sprintf("%d postponed", postponed))
	}
	if asleep > 0 {
		n.Waiting.Count += asleep
		parts = append(parts, fmt.Sprintf("%d asleep", asleep))
	}
	if len(parts) == 0 || programStopped {
		return unfinishedText(n, programStopped)
	}
	return fmt.Sprintf("%s running, %s waiting (%s), %s to be retried", countText(n.Running), countText(n.Waiting), strings.Join(parts, ", "), countText(n.Retrying))
}

// addLines adds the lines of the summary about the backlog, and about runs whose time is ahead.
func (w *work) addLines(add func(title, format string, args ...any)) {
	var all kind
	var notShrinking, filling int
	for _, k := range w.kinds {
		filling += k.Waiting[apijson.WaitingBatch]
		all.Booked += k.Booked - k.Waiting[apijson.WaitingBatch]
		all.Sleeping += k.Sleeping
		if !k.hasPace() {
			continue
		}
		if all.Backlog == 0 || k.Since.Before(all.Since) {
			all.Since = k.Since
		}
		all.Backlog += k.Backlog
		if k.DoneAt.IsZero() {
			notShrinking += k.Backlog
		} else if k.DoneAt.After(all.DoneAt) {
			all.DoneAt = k.DoneAt
		}
	}
	if all.Backlog > 0 {
		end := "it does not shrink"
		if notShrinking == 0 {
			end = "it ends " + endsIn(all.DoneAt)
		} else if notShrinking < all.Backlog {
			end = fmt.Sprintf("%d stay, the rest ends %s", notShrinking, endsIn(all.DoneAt))
		}
		add("Backlog", "%s, the oldest due for %s; %s", plural(all.Backlog, "run"), shortDuration(time.Since(all.Since)), end)
	}
	if all.Booked+all.Sleeping > 0 {
		add("Later", "%d booked, %d asleep", all.Booked, all.Sleeping)
	}
	if filling > 0 {
		add("Batches", "%s waiting for a batch to fill", runsAre(filling))
	}
	if w.noKinds != "" {
		add("Handlers", "%s", w.noKinds)
	}
}

// printWork prints the tables of kinds and of groups, if they have rows.
func (c *command) printWork(w work) error {
	kinds := c.kindsTable(w.kinds[:min(len(w.kinds), kindsShown)])
	if others := len(w.kinds) - kindsShown; others > 0 {
		kinds.addBelow([]string{"and " + plural(others, "other handler") + ": chronos kinds"})
	}
	for _, t := range []*table{kinds, c.linesTable(w.lines, w.stuck)} {
		if len(t.rows) == 1 { // only the header
			continue
		}
		if err := errors.Join(c.say(""), t.print()); err != nil {
			return err
		}
	}
	return nil
}
