package main

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// dismissCommand notes that failures need no repair.
func (c *command) dismissCommand() *cobra.Command {
	var f bulk
	cmd := &cobra.Command{
		Use: "dismiss EXECUTION | [JOB] --all", Short: "Note that failed or dropped runs need no repair",
		Long: `Note that one execution needs no repair, or with --all each one that is
selected. That applies to runs that have failed, timed out or were lost, and to
those that were skipped, missed or dropped. With --owed or --never-ran, it
selects what "chronos redrive" would run.

A dismissed run needs no attention, and raises no alert. It stays in "chronos
runs". "chronos redrive" runs it only by its ID, or with --dismissed. A pause
that it has caused stays, and the command says how to end that.
"chronos changes" says who has dismissed it.`,
		Example: `  chronos dismiss mail --all --error-part "no such mailbox" --dry-run
  chronos dismiss payout --all --note "paid by hand"
  chronos dismiss login-codes --all --expired
  chronos dismiss orders:0d5c2e6f0b1f8000-7k2m`,
		Args: mayHave("the ID of a job or an execution"), ValidArgsFunction: c.completeJobs,
		RunE: func(_ *cobra.Command, args []string) error {
			return c.changeRuns(&f, args, runChange{one: c.dismissOne, all: c.dismissAll, purposeOfAll: "to dismiss all failures of a job"})
		},
	}
	f.addTo(cmd, slices.Concat(unsuccessful, neverRunStatuses), "only runs with this `STATUS`, such as failed or missed; can be repeated")
	c.addRaiseLevel(cmd)
	return cmd
}

func (c *command) dismissOne(ctx context.Context, a *api, id string) error {
	var whole json.RawMessage
	if err := a.changeOne(ctx, id, ":dismiss", nil, &whole); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(whole)
	}
	var x run
	if err := cmp.Or(json.Unmarshal(whole, &x), c.say("%s is dismissed", id)); err != nil || x.Group == "" {
		return err
	}
	return c.offerToResume(ctx, a, x.Job, x.Group)
}

func (c *command) dismissAll(ctx context.Context, a *api, f *bulk, query url.Values) error {
	likeRedrive := f.neverRan || f.owed // a finding offers both commands for the same runs
	statuses := f.allowed
	if likeRedrive {
		statuses = unsuccessful
	}
	selected, err := c.selectBatch(ctx, a, with(query, "dismissed", "false"), statuses)
	if err != nil {
		return err
	}
	if likeRedrive {
		if err := a.leaveOutSettled(ctx, &selected); err != nil {
			return err
		}
	}
	if n := selected.inCutRanges; n > 0 {
		selected.matched.Count -= n
		c.warn("%s left out: a range of due times is dismissed only as a whole.", runsAre(n))
	}
	if err := c.reportLeftOut(selected); err != nil {
		return err
	}
	if f.dryRun {
		return c.previewWithCauses(ctx, a, selected)
	}
	result := selected.result()
	// Even if no run matches: a job remembers its last failure after retention has removed the run.
	result.Changed, err = a.changeSelected(ctx, selected.query, ":dismiss")
	if f.neverRan && result.Changed == selected.records { // the server counts a range once
		result.Changed = max(result.Changed, result.Matched)
	}
	switch {
	case err != nil:
		return err
	case c.json:
		return c.printJSON(result)
	case result.Changed == 0:
		return c.say("%s", f.emptyText("no run to dismiss"))
	}
	if err := c.say("%s dismissed.", runsAre(result.Changed)); err != nil {
		return err
	}
	return c.offerToResume(ctx, a, query.Get("job"), query.Get("group"))
}

// offerToResume names the groups that a dismissed failure has paused. An empty job or group stands for all.
func (c *command) offerToResume(ctx context.Context, a *api, jobID, group string) error {
	var commands []string
	addOf := func(j job) error {
		query := url.Values{}
		if group != "" {
			query.Set("group", group)
		}
		return eachItem(a.list(ctx, jobPath(j.ID, ":paused-groups"), query, 0, nil), func(g apijson.PausedGroup) error {
			if g.Failure != nil && g.Failure.Dismissed {
				commands = append(commands, groupCommand("resume", j.ID, g.Group))
			}
			return nil
		})
	}
	if jobID != "" {
		_ = addOf(job{ID: jobID}) // the dismissal is done, and the job may be gone
	} else {
		_ = eachItem(a.list(ctx, "/jobs", url.Values{"paused_groups": {"true"}}, 0, nil), addOf)
	}
	if len(commands) == 0 {
		return nil
	}
	return c.printAdviceBelow("A dismissed failure still pauses "+plural(len(commands), "group")+". To go on without the failed work:", commands)
}
