package chronoshttp

import (
	"errors"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

func resumeJob(c *call) error {
	before, err := c.sched().Get(c.ctx, c.id)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) { // this node may be behind, so Resume decides
		return err
	}
	wasPaused := before.State.Paused
	if tag := c.param(paramPauseTag.name); tag != "" {
		wasPaused, err = c.resumeSeen(tag)
	} else {
		err = c.sched().Resume(c.ctx, c.id)
	}
	if err != nil {
		return err
	}
	return c.sendResumed("", before.State.PausedAt, &wasPaused)
}

func resumeGroup(c *call) error {
	var body apijson.Group
	if err := c.readBody(&body); err != nil {
		return err
	}
	pausedAt, err := c.groupPausedAt(body.Group)
	if err != nil {
		return err
	}
	if err := c.sched().ResumeGroup(c.ctx, c.id, body.Group); err != nil {
		return err
	}
	return c.sendResumed(body.Group, pausedAt, nil)
}

// groupPausedAt returns when the job's own pause of a group began, or the zero time if it has none.
func (c *call) groupPausedAt(group string) (time.Time, error) {
	for g, err := range bridge.CallsOf(c.sched()).PausedGroups(c.ctx, c.id, group) {
		if err != nil || (g.Group == group && !g.InAllJobs) {
			return g.PausedAt, err
		}
		if g.Group > group {
			break
		}
	}
	return time.Time{}, nil
}

// sendResumed answers with the job, and with what a pause has skipped. pausedAt is zero if there was no pause.
func (c *call) sendResumed(group string, pausedAt time.Time, wasPaused *bool) error {
	skipped, err := c.skippedSince(c.id, group, pausedAt)
	if err != nil {
		return err
	}
	j, err := c.sched().Get(c.ctx, c.id)
	if err != nil {
		return err
	}
	return c.sendJobWith(j, skipped, wasPaused)
}

// skippedSince returns what a pause that has just ended has skipped, nil if there is nothing to run.
func (c *call) skippedSince(job, group string, pausedAt time.Time) (*apijson.Skipped, error) {
	if pausedAt.IsZero() {
		return nil, nil
	}
	out := &apijson.Skipped{From: pausedAt, To: time.Now().UTC()}
	q := chronos.Query{Job: job, Group: group, Status: []chronos.Status{chronos.StatusSkipped}, EndedFrom: pausedAt, To: out.To}
	// Each search below may read the job's whole history, and a short pause has mostly skipped nothing.
	if found, err := c.hasExecution(q); !found {
		return nil, err
	}
	// A pause also skips the due times that were late when it began, such as those between a backup and its restore.
	q.To = pausedAt
	for x, err := range c.sched().Executions(c.ctx, q) {
		if err != nil {
			return nil, err
		}
		if x.Reason == chronos.ReasonPaused && !x.CreatedAt.Before(pausedAt) && x.Due.Before(out.From) {
			out.From = x.Due
			out.EndedFrom = pausedAt
		}
	}
	q.From = out.From
	q.To = out.To
	n, err := c.countLateRuns(q, defaultBound)
	if err != nil {
		return nil, err
	}
	if group != "" {
		if err := c.addExcused(out, q); err != nil {
			return nil, err
		}
	}
	out.Count = n.Count + out.Excused
	out.IsFloor = n.IsFloor
	if out.Count == 0 {
		return nil, nil
	}
	return out, nil
}

// hasExecution reports whether a query selects anything.
func (c *call) hasExecution(q chronos.Query) (bool, error) {
	q.Limit = 1
	for _, err := range c.sched().Executions(c.ctx, q) {
		return err == nil, err
	}
	return false, nil
}

// addExcused adds the due times of one group that a pause has skipped, and that a bulk redrive leaves.
func (c *call) addExcused(out *apijson.Skipped, q chronos.Query) error {
	q.NeverRan = true
	isWanted := map[string]bool{}
	wanted := q
	wanted.Wanted = true
	for x, err := range c.sched().Executions(c.ctx, wanted) {
		if err != nil {
			return err
		}
		isWanted[x.ID] = true
	}
	for x, err := range c.sched().Executions(c.ctx, q) {
		if err != nil {
			return err
		}
		if x.Reason == chronos.ReasonPaused && !isWanted[x.ID] {
			out.Excused += max(x.Count, 1)
			out.ExcusedIDs = append(out.ExcusedIDs, x.ID)
		}
	}
	slices.Reverse(out.ExcusedIDs)
	return nil
}
