package main

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// skipped is what a pause has skipped.
type skipped struct {
	apijson.Skipped

	// The command adds these fields.
	Job     string `json:"job,omitempty"`
	Group   string `json:"group,omitempty"`
	endedTo time.Time
	expires bool // one of its jobs has Expires
}

// skippedIn returns what the answer to a resume says about the pause of a group, or with "" about that of the job.
func (j job) skippedIn(group string) skipped {
	return skipped{Skipped: valueOf(j.Skipped), Job: j.ID, Group: group, expires: j.expires()}
}

// command returns a command that selects it, such as "redrive".
func (s skipped) command(name string) string {
	text := "chronos " + name
	if s.Group != "" {
		text = groupCommand(name, s.Job, s.Group)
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

// query returns the parameters of the API that select what command does.
func (s skipped) query() url.Values {
	query := url.Values{"job": {s.Job}, "status": {"skipped"}, "from": {timeParam(s.From)}, "to": {timeParam(s.To)}}
	if s.Group != "" {
		query.Set("group", s.Group)
	}
	if !s.EndedFrom.IsZero() {
		query.Set("ended_from", timeParam(s.EndedFrom))
	}
	if !s.endedTo.IsZero() {
		query.Set("ended_to", timeParam(s.endedTo))
	}
	return query
}

// resumedMany is the result of resuming many jobs or groups.
type resumedMany struct {
	Count   int       `json:"count"`
	Skipped []skipped `json:"skipped,omitempty"`
}

func (r *resumedMany) add(s skipped) {
	r.Count++
	if s.Count > 0 {
		r.Skipped = append(r.Skipped, s)
	}
}

// reportSkipped tells a person how many runs some pauses have skipped, and how to run them.
func (c *command) reportSkipped(ctx context.Context, a *api, pauses ...skipped) error {
	if c.json || len(pauses) == 0 || pauses[0].Count == 0 {
		return nil
	}
	slices.SortFunc(pauses, func(a, b skipped) int { return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Group, b.Group)) })
	var wanted []skipped
	for _, s := range pauses {
		s.Count -= s.Excused
		if s.Count > 0 {
			wanted = append(wanted, s)
		}
	}
	return cmp.Or(c.reportWanted(ctx, a, wanted), c.reportExcused(ctx, a, pauses))
}

// printAdviceBelow prints a sentence, and a command in each line below it.
func (c *command) printAdviceBelow(sentence string, commands []string) error {
	err := c.say("%s", sentence)
	for i := 0; i < len(commands) && err == nil; i++ {
		err = c.printAdvice(commands[i])
	}
	return err
}

// reportExcused is reportSkipped for the runs that are not owed.
func (c *command) reportExcused(ctx context.Context, a *api, pauses []skipped) error {
	var redrives []string
	runs := 0
	for _, s := range pauses {
		runs += s.Excused
		for _, id := range s.ExcusedIDs {
			var x run
			switch {
			case !s.expires:
				redrives = append(redrives, "chronos redrive "+id)
			case a.get(ctx, "/executions/"+escaped(id), &x) != nil || !x.Expired: // nothing is owed, so an expired run needs no dismissal
				redrives = append(redrives, "chronos redrive "+id+unexpiredFlag)
			}
		}
	}
	if runs == 0 {
		return nil
	}
	text := "The pause has skipped " + plural(runs, "run") + ", which need not run later."
	if len(redrives) > 0 {
		text += " To run that anyway:"
	}
	return c.printAdviceBelow(text, redrives)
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
	runs := plural(all.Count, "run")
	if all.IsFloor {
		runs = "over " + runs
	}
	redrives, dismissals := a.repairsOfSkipped(ctx, pauses)
	text := "The pause has skipped " + runs + "."
	if len(redrives) > 0 {
		text += " To make up for that:"
	}
	if err := c.printAdviceBelow(text, redrives); err != nil || len(dismissals) == 0 {
		return err
	}
	return c.printAdviceBelow("To give up what has expired:", dismissals)
}

// repairsOfSkipped returns the commands that run what some pauses have skipped, and those that dismiss what has expired.
func (a *api) repairsOfSkipped(ctx context.Context, pauses []skipped) (redrives, dismissals []string) {
	for _, s := range pauses {
		if !s.expires {
			redrives = append(redrives, s.command("redrive"))
			continue
		}
		// The resume is done, so a failed count is no error. The redrive is safe without it.
		expired, _ := a.countNeverRan(ctx, with(s.query(), "expired", "true"))
		if expired.Count < s.Count || s.IsFloor {
			redrives = append(redrives, s.command("redrive"))
		}
		if expired.Count > 0 {
			dismissals = append(dismissals, s.command("dismiss")+" --expired")
		}
	}
	return redrives, dismissals
}

// joinSkipped returns the sum of some pauses, with a selection that covers them all.
func joinSkipped(pauses []skipped) skipped {
	all := skipped{Job: pauses[0].Job, Skipped: apijson.Skipped{From: pauses[0].From}}
	for _, s := range pauses {
		all.Count += s.Count
		all.IsFloor = all.IsFloor || s.IsFloor
		all.expires = all.expires || s.expires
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
	n, err := a.countNeverRan(ctx, all.query())
	return err == nil && !all.IsFloor && !n.IsFloor && n.Count == all.Count
}
