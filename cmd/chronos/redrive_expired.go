package main

import (
	"context"
	"fmt"
)

// Work that is past Job.Expires runs again only by its ID, or with --all --expired.

// countExpired counts the expired runs that a batch leaves out, or with --expired those that it has.
func (a *api) countExpired(ctx context.Context, b *batch) error {
	n, err := a.countSelected(ctx, with(b.query, "expired", "true"))
	if b.query.Get("expired") == "false" {
		b.expiredLeftOut = n
	} else {
		b.expired = n
	}
	return err
}

// reportExpired tells a person how many of the selected runs have expired.
func (c *command) reportExpired(n int) error {
	if c.json || n == 0 {
		return nil
	}
	verb := "have"
	if n == 1 {
		verb = "has"
	}
	return c.paragraph(fmt.Sprintf("%d of the selected runs %s expired.", n, verb), "")
}

// reportExpiredRun is reportExpired for a single run.
func (c *command) reportExpiredRun(x run) error {
	if c.json || !x.Expired {
		return nil
	}
	return c.paragraph("This run has expired. A redrive by its ID runs it anyway, unless you add --unexpired.", "")
}

// readUnexpired reads a run, and returns an error if it has expired.
func (a *api) readUnexpired(ctx context.Context, id string) (x run, err error) {
	if err := a.get(ctx, "/executions/"+escaped(id)+"?sync=true", &x); err != nil || !x.Expired {
		return x, err
	}
	advice := "to give it up: chronos dismiss " + id
	if a.hasPausedItsGroup(ctx, x) { // a dismissal leaves the pause
		advice += "\nthen let its group go on: " + groupCommand("resume", x.Job, x.Group)
	}
	return x, fmt.Errorf("the run has expired, so nothing was redriven; it runs only by its ID, without --unexpired\n%s", advice)
}

// hasPausedItsGroup reports whether a run's group is known to wait for the repair of that run.
func (a *api) hasPausedItsGroup(ctx context.Context, x run) bool {
	if x.Group == "" {
		return false
	}
	pause, _ := a.pauseOf(ctx, x.Job, x.Group)
	return pause != nil && pause.Failure != nil && pause.Failure.ID == x.ID
}
