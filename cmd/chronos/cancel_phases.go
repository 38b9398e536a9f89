package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/chronos-go/chronos/internal/apijson"
)

// phases counts the unfinished runs that a command cancels. It tells a backlog from reminders for tomorrow.
// It is the part of apijson.Unfinished that --json shows.
type phases struct {
	Count    int `json:"count"`
	Due      int `json:"due"`
	Booked   int `json:"booked"`
	Sleeping int `json:"sleeping"`
	Retrying int `json:"retrying"`
	Running  int `json:"running"`
}

// countPhases counts the unfinished runs of a query. It returns nil if the caller may change the runs, but not read them.
func (a *api) countPhases(ctx context.Context, query url.Values) (*phases, error) {
	var n apijson.Unfinished
	err := a.get(ctx, "/executions:unfinished?"+with(query, "sync", "true").Encode(), &n)
	if refused, ok := errors.AsType[*apiError](err); ok && refused.Status == http.StatusForbidden {
		return nil, nil
	}
	return &phases{Count: n.Count, Due: n.Due, Booked: n.Booked, Sleeping: n.Sleeping, Retrying: n.Retrying, Running: n.Running}, err
}

// hasLater reports whether the time of some runs is still ahead.
func (n *phases) hasLater() bool { return n != nil && n.Booked+n.Sleeping > 0 }

// waitingText counts the runs that wait, but not for a retry.
func (n *phases) waitingText() string {
	return fmt.Sprintf("%d due, %d booked for later, %d sleeping", n.Due, n.Booked, n.Sleeping)
}

// sayCanceled prints a sentence that begins with subject, such as "That cancels", unless there are no runs.
func (c *command) sayCanceled(subject string, n *phases) error {
	if n == nil || n.Count == 0 {
		return nil
	}
	return c.paragraph(fmt.Sprintf("%s %s: %s, %d to be retried, %d running.", subject, plural(n.Count, "run"), n.waitingText(), n.Retrying, n.Running), "")
}
