package main

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"
)

// skipped is what a pause has skipped.
type skipped struct {
	count
	From      time.Time `json:"from"`
	To        time.Time `json:"to"`
	EndedFrom time.Time `json:"ended_from,omitzero"`
	// A bulk redrive leaves so many of the runs, which have these records.
	Excused    int      `json:"excused,omitempty"`
	ExcusedIDs []string `json:"excused_ids,omitempty"`

	// The command adds these fields.
	Job     string `json:"job,omitempty"`
	Group   string `json:"group,omitempty"`
	endedTo time.Time
}

// skippedIn returns what the answer to a resume says about the pause of a group, or with "" about that of the job.
func (j job) skippedIn(group string) skipped {
	s := j.Skipped
	s.Job = j.ID
	s.Group = group
	return s
}

// command returns the command that runs it.
func (s skipped) command() string {
	text := "chronos redrive"
	if s.Group != "" {
		text = groupCommand("redrive", s.Job, s.Group)
	} else if s.Job != "" {
		text += " " + s.Job
	}
	text += " --all --never-ran --status skipped --due-from " + timeParam(s.From) + " --due-to " + timeParam(s.To)
	if !s.EndedFrom.IsZero() {
		text += " --since " + timeParam(s.EndedFrom)
	}
	if !s.endedTo.IsZero() {
		text += " --until " + timeParam(s.endedTo)
	}
	return text
}

// resumedMany is the result of resuming many jobs or groups.
type resumedMany struct {
	N       int       `json:"count"`
	Skipped []skipped `json:"skipped,omitempty"`
}

func (r *resumedMany) add(s skipped) {
	r.N++
	if s.N > 0 {
		r.Skipped = append(r.Skipped, s)
	}
}

// reportSkipped tells a person how many runs some pauses have skipped, and how to run them.
func (c *command) reportSkipped(ctx context.Context, a *api, pauses ...skipped) error {
	if c.json || len(pauses) == 0 || pauses[0].N == 0 {
		return nil
	}
	slices.SortFunc(pauses, func(a, b skipped) int { return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Group, b.Group)) })
	var wanted []skipped
	for _, s := range pauses {
		s.N -= s.Excused
		if s.N > 0 {
			wanted = append(wanted, s)
		}
	}
	return cmp.Or(c.reportWanted(ctx, a, wanted), c.reportExcused(pauses))
}

// reportExcused is reportSkipped for the runs that are not owed.
func (c *command) reportExcused(pauses []skipped) error {
	var ids []string
	runs := 0
	for _, s := range pauses {
		runs += s.Excused
		ids = append(ids, s.ExcusedIDs...)
	}
	if runs == 0 {
		return nil
	}
	err := c.say("The pause has skipped %s, for which nothing is owed. To run that anyway:", plural(runs, "run"))
	for i := 0; i < len(ids) && err == nil; i++ {
		err = c.printAdvice("chronos redrive " + ids[i])
	}
	return err
}

// reportWanted is reportSkipped for the runs that a bulk redrive takes.
func (c *command) reportWanted(ctx context.Context, a *api, pauses []skipped) error {
	if len(pauses) == 0 {
		return nil
	}
	all := joinSkipped(pauses)
	if len(pauses) > 1 && a.selectsNoMore(ctx, all) {
		pauses = []skipped{all}
	}
	runs := plural(all.N, "run")
	if all.IsFloor {
		runs = "over " + runs
	}
	if err := c.say("The pause has skipped %s. To make up for that:", runs); err != nil {
		return err
	}
	for _, s := range pauses {
		if err := c.printAdvice(s.command()); err != nil {
			return err
		}
	}
	return nil
}

// joinSkipped returns the sum of some pauses, with a selection that covers them all.
func joinSkipped(pauses []skipped) skipped {
	all := skipped{Job: pauses[0].Job, From: pauses[0].From}
	for _, s := range pauses {
		all.N += s.N
		all.IsFloor = all.IsFloor || s.IsFloor
		if s.Job != all.Job {
			all.Job = ""
		}
		if s.From.Before(all.From) {
			all.From = s.From
		}
		if s.To.After(all.To) {
			all.To = s.To
		}
	}
	all.endedTo = all.To // another job that is still paused records its due times later
	return all
}

// selectsNoMore reports whether the selection of joinSkipped is known to have nothing but the runs of its pauses.
func (a *api) selectsNoMore(ctx context.Context, all skipped) bool {
	n, err := a.countNeverRan(ctx, url.Values{
		"job": {all.Job}, "status": {"skipped"}, "from": {timeParam(all.From)}, "to": {timeParam(all.To)}, "ended_to": {timeParam(all.endedTo)},
	})
	return err == nil && !all.IsFloor && n.count == all.count
}
