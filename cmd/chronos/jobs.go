package main

import (
	"cmp"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// jobsCommand lists jobs.
func (c *command) jobsCommand() *cobra.Command {
	var labels []string
	var text, handler, kind string
	var failing, paused, pausedGroups, overdue, unfinished bool
	var limit int
	cmd := &cobra.Command{
		Use: "jobs [TEXT]", Short: "List jobs",
		Long: `List jobs, with when they run next and how they ran last.

TEXT selects those that have it in their ID or description.

Red means an alarm. A failure is unrepaired until somebody redrives or dismisses
it. This list counts those of the last 24 hours; the findings of "chronos
status" also count older ones.`,
		Example: `  chronos jobs
  chronos jobs --failing
  chronos jobs report --label 'team in (billing,crm),env!=test'
  chronos jobs --json | jq -r '.items[].id'`,
		Args: mayHave("one text"),
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			text = strings.Join(args, "")
			if text != "" {
				query.Set("q", text)
			}
			if handler != "" {
				query.Set("handler", handler)
			}
			if err := cmp.Or(labelQuery(query, labels), kindQuery(cmd, query, kind)); err != nil {
				return err
			}
			for name, set := range map[string]bool{"failing": failing, "paused": paused, "paused_groups": pausedGroups, "overdue": overdue, "unfinished": unfinished} {
				if set {
					query.Set(name, "true")
				}
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			if err := a.requireKinds(cmd.Context(), kind); err != nil {
				return err
			}
			if failing {
				c.warnOfCutFailures(cmd.Context(), a)
			}
			more := false
			items := a.list(cmd.Context(), "/jobs", query, limit, &more)
			if c.json {
				return c.printItems(items, &more)
			}
			t := c.table([]string{"SCHEDULE", "LAST RUN", "NEXT", "JOB"}, "JOB", "SCHEDULE", "NEXT", "LAST RUN")
			found, _ := a.findings(cmd.Context()) // they only add warnings and colors
			var cluster status
			if a.programStopped {
				c.warn("No program is running, so nothing runs until it starts.")
			} else {
				cluster = c.warnOfScheduler(cmd.Context(), a, found)
			}
			err = eachItem(items, func(j job) error {
				t.add(jobRow(j, cluster, found)...)
				return nil
			})
			return c.printTable(t, err, emptyListText("no job", cmd, args), more)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&failing, "failing", false, "only jobs with a failure of the last 24 hours that nobody has redriven or dismissed, or without a success since their last failure")
	flags.BoolVar(&paused, "paused", false, "only paused jobs")
	flags.BoolVar(&pausedGroups, "paused-groups", false, "only jobs that have paused groups")
	flags.BoolVar(&overdue, "overdue", false, "only jobs that have not succeeded in time")
	flags.BoolVar(&unfinished, "unfinished", false, "only jobs that run or wait to run")
	flags.StringVar(&handler, "handler", "", "only jobs of this handler")
	flags.StringVar(&kind, "kind", "", "only jobs of this `HANDLER` or host of webhooks, as \"chronos kinds\" names it")
	flags.StringArrayVar(&labels, "label", nil, "only jobs with these labels: KEY=VALUE or another `SELECTOR`, such as env!=prod; can be repeated")
	limitFlag(cmd, &limit, 100)
	return cmd
}

const failuresCutText = "So many runs have failed that only the newest were looked at, and more jobs may be failing."

// warnOfCutFailures warns if the list of failing jobs may be incomplete. It ignores an error, which the request for that
// list will report.
func (c *command) warnOfCutFailures(ctx context.Context, a *api) {
	var page apijson.Jobs
	if a.get(ctx, "/jobs?limit=1", &page) == nil && page.FailuresCut {
		c.warn(failuresCutText)
	}
}

// labelQuery adds the values of --label to a query. A plain KEY=VALUE goes into the parameter
// "label", which needs no quoting. Selectors such as env!=prod are checked, and joined in "labels".
func labelQuery(query url.Values, labels []string) error {
	var selectors []string
	for _, label := range labels {
		key, value, found := strings.Cut(label, "=")
		isPlainPair := found && key != "" && !strings.ContainsAny(key, " !,()\"") && !strings.ContainsAny(value, "=!()\"")
		if isPlainPair {
			query.Add("label", label)
			continue
		}
		if label != "" {
			if err := checkSelector(label); err != nil {
				return err
			}
		}
		selectors = append(selectors, label)
	}
	if len(selectors) > 0 {
		query.Set("labels", strings.Join(selectors, ","))
	}
	return nil
}

// checkSelector refuses a value of --label that selects by nothing, or is not valid.
func checkSelector(label string) error {
	reason := "it is empty"
	_, err := chronos.ParseLabels(label)
	if bad, ok := errors.AsType[*chronos.FieldError](err); ok {
		reason = bad.Reason
	} else if err != nil {
		reason = err.Error()
	} else if strings.TrimSpace(label) != "" {
		return nil
	}
	return usageError(fmt.Sprintf("--label is %q: %s; write it like env=prod, env!=prod, team in (a,b) or !old", label, reason))
}

// warnOfScheduler says what keeps all jobs from running, if anything does. It returns the status of the scheduler,
// or the zero status if the user may only read jobs.
func (c *command) warnOfScheduler(ctx context.Context, a *api, found []finding) (cluster status) {
	if a.get(ctx, "/cluster", &cluster) != nil {
		return status{}
	}
	e := &explanation{command: c}
	e.keepVerdict(found, cluster.isHinderedBy)
	e.aboutScheduler(cluster)
	for _, f := range forPerson(slices.Concat(e.verdict, e.findings), false) {
		c.warn("%s", f.Text)
	}
	return cluster
}

// emptyListText returns the message for an empty list, with the filters that the user gave: "no
// job" becomes "no job matches report --failing".
func emptyListText(message string, cmd *cobra.Command, args []string) string {
	filters := slices.Clone(args)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "server", "dir", "token-file", "limit", "json", "verbose", "all", "wait", "raise-level", "note", "failed-steps": // these are not filters
		case "payload-part": // its text may be personal data
			filters = append(filters, "--"+f.Name+" …")
		default:
			value := " " + strings.Trim(f.Value.String(), "[]")
			if f.Value.Type() == "bool" {
				value = ""
			}
			filters = append(filters, "--"+f.Name+value)
		}
	})
	if len(filters) == 0 {
		return message
	}
	return message + " matches " + strings.Join(filters, " ")
}

func limitFlag(cmd *cobra.Command, limit *int, standard int) {
	cmd.Flags().IntVarP(limit, "limit", "n", standard, "how many to list; 0 lists all")
}

// eachItem decodes the items of a list, and passes them to do.
func eachItem[T any](items iter.Seq2[json.RawMessage, error], do func(T) error) error {
	for item, err := range items {
		if err != nil {
			return err
		}
		var v T
		if err := jsonv2.Unmarshal(item, &v, inOnePass); err != nil {
			return err
		}
		if err := do(v); err != nil {
			return err
		}
	}
	return nil
}

// printTable prints a table, or emptyText if it has no rows. If fetching the rows has failed, it
// only returns that error, fetchErr. truncated adds a hint that --limit has cut the list.
func (c *command) printTable(t *table, fetchErr error, emptyText string, truncated bool) error {
	if fetchErr != nil {
		return fetchErr
	}
	if len(t.rows) == 1 { // only the header
		c.warn("%s", emptyText)
		return nil
	}
	if err := t.print(); err != nil {
		return err
	}
	if truncated {
		c.warn("There are more: --limit 0 lists all.")
	}
	return nil
}

// printItems streams items as one JSON object, {"items":[...],"more":false}, with each item on its
// own line. truncated says that --limit has cut the list. It is a pointer because the iterator sets
// it only at its end.
func (c *command) printItems(items iter.Seq2[json.RawMessage, error], truncated *bool) error {
	return c.printItemsWithGaps(items, truncated, new(listGaps))
}

// printItemsWithGaps is printItems for the items of listWithGaps.
func (c *command) printItemsWithGaps(items iter.Seq2[json.RawMessage, error], truncated *bool, gaps *listGaps) error {
	pending := `{"items":[` + "\n" // printed before the next item, or before the closing bracket
	for item, err := range items {
		if err != nil {
			return err
		}
		if _, err := c.out.Write(append([]byte(pending), escapeJSON(item)...)); err != nil {
			return err
		}
		pending = ",\n"
	}
	if pending == ",\n" { // no comma after the last item
		pending = "\n"
	}
	hidden := ""
	if gaps.PayloadsHidden {
		hidden = `,"payloads_hidden":true`
	}
	_, err := fmt.Fprintf(c.out, "%s],\"more\":%t%s}\n", pending, *truncated, hidden)
	return err
}

// toneOf returns the color of a status. One failed run is no alarm, so none is red.
func toneOf(status chronos.Status) tone {
	switch status {
	case "succeeded":
		return green
	case "failed", "timed_out", "lost", "dropped", "missed", "skipped", "canceled", "terminated":
		return yellow
	}
	return plain
}

// completeJobs returns the job IDs that begin with prefix, for the shell's tab completion. It
// ignores errors and gives up after a short time, so that the shell does not hang.
func (c *command) completeJobs(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	const noFileNames = cobra.ShellCompDirectiveNoFileComp
	ctx, cancel := contextWithin(cmd.Context(), completionTimeout)
	defer cancel()
	a, err := c.connect(ctx)
	if err != nil {
		return nil, noFileNames
	}
	defer a.close()
	more := false
	var ids []string
	_ = eachItem(a.list(ctx, "/jobs", url.Values{"q": {prefix}}, pageMax, &more), func(j job) error {
		if strings.HasPrefix(j.ID, prefix) {
			ids = append(ids, j.ID)
		}
		return nil
	})
	return ids, noFileNames
}
