package main

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// changesCommand lists what has changed across jobs.
func (c *command) changesCommand() *cobra.Command {
	var since, until string
	var kinds []string
	var limit int
	cmd := &cobra.Command{
		Use: "changes", Short: "List deployments, bulk actions, edits and pauses",
		Long: `List what has changed across jobs and who did it, newest first: deployments,
bulk actions, edits, pauses, skips and triggers by hand. The creation of jobs,
their routine removal and a program's items are left out. A quick series of
calls by one actor is one change. Of changes that keep recurring, only the
newest is listed; --kind and --json list each.`,
		Example: `  chronos changes
  chronos changes --until 14:05 -n 5
  chronos changes --since 48h --kind deployed`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query := url.Values{"kind": kinds}
			for _, f := range []struct{ flag, param, text string }{{"since", "from", since}, {"until", "to", until}} {
				if !cmd.Flags().Changed(f.flag) {
					continue
				}
				if f.text == "" {
					return usageError("--" + f.flag + " is empty")
				}
				t, err := c.pastTimeFlag("--"+f.flag, f.text)
				if err != nil {
					return err
				}
				query.Set(f.param, timeParam(t))
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			if len(kinds) == 0 && !c.json {
				query.Set("fold", "true")
			}
			truncated := false
			items := a.list(cmd.Context(), "/changes:notable", query, limit, &truncated)
			if c.json {
				return c.printItems(items, &truncated)
			}
			t := c.table([]string{"WHAT", "BY"}, "WHEN", "BY", "WHAT")
			err = eachItem(items, func(one change) error {
				t.add(cell{text: c.formatTime(one.At)}, cell{text: one.Actor}, cell{text: one.summary()})
				t.addBelow(one.details())
				return nil
			})
			return c.printTable(t, err, emptyListText("no change", cmd, nil), truncated)
		},
	}
	cmd.Flags().StringVar(&since, "since", "", "only changes since this `TIME`, or within a duration such as 1h")
	cmd.Flags().StringVar(&until, "until", "", "only changes up to this `TIME`, or up to a duration ago")
	cmd.Flags().StringArrayVar(&kinds, "kind", nil, "only changes of this `KIND`, such as deployed, jobs.edited or executions.canceled; can be repeated")
	limitFlag(cmd, &limit, 20)
	return cmd
}

// change is an item of changes:notable.
type change apijson.NotableChange

// summary says what a change has done.
func (c change) summary() string {
	runs := plural(c.Count, "run")
	jobs := plural(c.Count, "job")
	if !c.MoreJobs { // a series may have changed the same job several times
		jobs = plural(len(c.Jobs), "job")
	}
	text, known := map[string]string{
		"deployed": "deployed " + c.Release, "declared": "declared changes of " + jobs, "restored": "restored a backup",
		"jobs.edited": "made " + plural(c.Count, "edit"), "jobs.deleted": "deleted " + jobs, "jobs.paused": "paused " + jobs, "jobs.resumed": "resumed " + jobs,
		"group.paused": "paused a group", "group.resumed": "resumed a group", "erased": "erased " + runs,
		"executions.canceled": "canceled " + runs, "executions.redriven": "redrove " + runs, "executions.retried": "retried " + runs + " early",
		"executions.dismissed": "dismissed " + runs, "recovered": "recovered the cluster",
		"group.scheduled": "set " + plural(c.Count, "schedule"), "group.unscheduled": "removed " + plural(c.Count, "schedule"),
		"jobs.triggered": "triggered " + runs + " by hand", "jobs.skipped": "asked to skip the next run of " + jobs, "jobs.unskipped": "took back the skip of " + jobs,
		"executions.moved": "moved " + runs + " to another time", "executions.signaled": "sent " + plural(c.Count, "signal"),
		"backfill.started": "backfilled " + runs, "backfill.canceled": "canceled " + runs + " of a backfill",
	}[string(c.Kind)]
	if !known { // a newer server has further kinds
		return fmt.Sprintf("%s: %d", c.Kind, c.Count)
	}
	return text
}

// details returns the lines below a change, ready to print.
func (c change) details() (lines []string) {
	jobs := strings.Join(c.Jobs, ", ")
	if c.Owner == "program" { // the default says nothing
		c.Owner = ""
	}
	if c.MoreJobs && jobs != "" {
		jobs += " and others"
	}
	selected := "selected"
	if c.Kind == "group.scheduled" && c.Group != "" {
		selected = "schedule"
	}
	for _, d := range [][2]string{{"program", c.Owner}, {"nodes", strings.Join(c.Nodes, ", ")}, {"jobs", jobs}, {"group", c.Group}, {selected, c.Selection}, {"note", c.Note}} {
		if d[1] != "" {
			lines = append(lines, d[0]+": "+escapeUnprintable(d[1]))
		}
	}
	if c.Erased {
		lines = append(lines, "a name was erased")
	}
	if c.Folded > 0 {
		lines = append(lines, fmt.Sprintf("and %d like it before: chronos changes --kind %s", c.Folded, escapeUnprintable(string(c.Kind))))
	}
	return lines
}
