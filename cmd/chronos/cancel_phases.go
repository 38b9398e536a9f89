package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// phases counts the unfinished runs that a command cancels. It tells a backlog from reminders for tomorrow.
type phases struct {
	Count    int `json:"count"`
	Due      int `json:"due"`
	Booked   int `json:"booked"`
	Sleeping int `json:"sleeping"`
	Retrying int `json:"retrying"`
	Running  int `json:"running"`
}

// countPhases counts the unfinished runs of a query. It returns nil if the caller may change the runs, but
// not read them.
func (a *api) countPhases(ctx context.Context, query url.Values) (n *phases, err error) {
	err = a.get(ctx, "/executions:unfinished?"+with(query, "sync", "true").Encode(), &n)
	var refused *apiError
	if errors.As(err, &refused) && refused.Status == http.StatusForbidden {
		return nil, nil
	}
	return n, err
}

// hasLater reports whether the time of some runs is still ahead.
func (n *phases) hasLater() bool { return n != nil && n.Booked+n.Sleeping > 0 }

// waitingText counts the runs that wait, but not for a retry.
func (n *phases) waitingText() string {
	return fmt.Sprintf("%d due, %d booked for later, %d sleeping", n.Due, n.Booked, n.Sleeping)
}

// presentText counts the runs of each phase that has some.
func (n *phases) presentText() string {
	var parts []string
	for _, phase := range []struct {
		count int
		name  string
	}{{n.Running, "running"}, {n.Due, "due"}, {n.Retrying, "to be retried"}, {n.Sleeping, "sleeping"}, {n.Booked, "booked for later"}} {
		if phase.count > 0 {
			parts = append(parts, fmt.Sprint(phase.count, " ", phase.name))
		}
	}
	return strings.Join(parts, ", ")
}

// sayCanceled prints a sentence that begins with subject, such as "That cancels", unless there are no runs.
func (c *command) sayCanceled(subject string, n *phases) error {
	if n == nil || n.Count == 0 {
		return nil
	}
	return c.paragraph(fmt.Sprintf("%s %s: %s, %d to be retried, %d running.", subject, plural(n.Count, "run"), n.waitingText(), n.Retrying, n.Running), "")
}
