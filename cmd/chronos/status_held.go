package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/chronos-go/chronos/internal/apijson"
)

// holdsShown is how many pauses "chronos status" names.
const holdsShown = 5

// holds returns the work that pauses hold, and moves it out of the backlogs of kinds: it is neither late nor failing.
func (a *api) holds(ctx context.Context, kinds []kind) (holds apijson.Holds, err error) {
	err = a.get(ctx, fmt.Sprint("/jobs:held?limit=", holdsShown), &holds)
	if refused, ok := errors.AsType[*apiError](err); ok && (refused.Status == http.StatusNotFound || refused.Status == http.StatusMethodNotAllowed) {
		return holds, nil // during an upgrade, a node of the last release may answer
	}
	for i := range kinds {
		k := &kinds[i]
		k.held = min(k.Backlog, holds.Kinds[k.Name])
		k.Backlog -= k.held
	}
	return holds, err
}

// addHolds adds the lines of the summary that name the pauses which hold work.
func (c *command) addHolds(holds apijson.Holds, add func(title, format string, args ...any)) {
	title := "Held"
	for _, h := range holds.Items {
		what := "job " + h.Job
		if h.Groups > 1 {
			what = fmt.Sprintf("group %q and %s of %s", h.Group, plural(h.Groups-1, "other"), what)
		} else if h.Groups == 1 {
			what = fmt.Sprintf("group %q of %s", h.Group, what)
		}
		text := fmt.Sprintf("%s of %s, paused by %s %s", plural(h.Count, "run"), what, cmp.Or(h.PausedBy, "the program"), fromNow(h.PausedAt))
		if !h.PausedUntil.IsZero() {
			text += ", until " + c.formatTime(h.PausedUntil)
		}
		if h.PauseNote != "" {
			text += ": " + firstLine(h.PauseNote)
		}
		add(title, "%s", escapeUnprintable(text))
		title = ""
	}
	if holds.Jobs > len(holds.Items) || (holds.IsFloor && holds.Jobs > 0) {
		add(title, "in all, %s runs of %s; see chronos jobs --paused", countText(apijson.Count{Count: holds.Count, IsFloor: holds.IsFloor}), plural(holds.Jobs, "job"))
	}
}
