package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

var (
	// unsuccessful are the statuses of runs that were started and did not succeed.
	unsuccessful       = []string{"failed", "timed_out", "lost"}
	unfinishedStatuses = []string{"pending", "running"}
	neverRunStatuses   = []string{"skipped", "missed", "dropped"}
	redrivableStatuses = slices.Concat(unsuccessful, []string{"canceled", "terminated"}, neverRunStatuses)
	allStatuses        = slices.Concat(unfinishedStatuses, []string{"succeeded"}, redrivableStatuses)
)

// selection has the flags by which runs, cancel and redrive select runs.
type selection struct {
	cmd     *cobra.Command
	allowed []string // values of --status

	kind                     string
	statuses, labels         []string
	group, key, since, until string
	errorLike, errorPart     string
	payloadPart, awaitedBy   string
	origin, dueFrom, dueTo   string
	neverRan, owed           bool
	expired, unexpired       bool
	keptSteps                bool
	due                      bool // only cancel has this flag
	dismissed                bool // only redrive has this flag
}

// selectionFlags are the names of those flags.
var selectionFlags = []string{
	"status", "kind", "label", "group", "key", "since", "until", "error", "error-part", "due", "dismissed", "never-ran", "owed", "origin",
	"due-from", "due-to", "expired", "kept-steps", "unexpired", "payload-part", "awaited-by",
}

// addTo adds the flags to a command that works on runs with some statuses.
func (s *selection) addTo(cmd *cobra.Command, statuses []string, statusUsage string) {
	s.cmd = cmd
	s.allowed = statuses
	flags := cmd.Flags()
	flags.StringArrayVar(&s.statuses, "status", nil, statusUsage)
	flags.StringArrayVar(&s.labels, "label", nil, "only runs of jobs whose labels match this `SELECTOR`, such as env=prod; can be repeated")
	flags.StringVar(&s.kind, "kind", "", "only runs of this `HANDLER` or host of webhooks, as \"chronos kinds\" names it")
	flags.StringVar(&s.group, "group", "", "only triggers of this `GROUP`")
	flags.StringVar(&s.key, "key", "", "only triggers with this idempotency `KEY`")
	flags.StringVar(&s.awaitedBy, "awaited-by", "", "only the children of this `EXECUTION`")
	flags.StringVar(&s.errorLike, "error", "", "only runs with this whole `ERROR`; its numbers, IDs and addresses may differ. For a part, use --error-part")
	flags.StringVar(&s.errorPart, "error-part", "", "only runs whose error contains this `TEXT`, in any case")
	flags.StringVar(&s.payloadPart, "payload-part", "", "only runs whose payload contains this `TEXT`, in any case; an item that has succeeded has none. It reads every payload, for a change several times")
	if slices.Contains(statuses, "failed") {
		flags.StringVar(&s.since, "since", "", "only runs that have ended since this `TIME`, or within a duration such as 1h")
		flags.StringVar(&s.until, "until", "", "only runs that had ended by this `TIME`, or a duration such as 10m ago")
		flags.StringVar(&s.dueFrom, "due-from", "", "only runs that were due at this `TIME` or later")
		flags.StringVar(&s.dueTo, "due-to", "", "only runs that were due at this `TIME` or earlier")
		flags.StringVar(&s.origin, "origin", "", "only runs of this `ORIGIN`: schedule, trigger, backfill or follow")
		flags.BoolVar(&s.neverRan, "never-ran", false, "only due times, and runs after other jobs, that were skipped, missed or dropped")
		flags.BoolVar(&s.owed, "owed", false, "only work that is still to be done: no later run has made up for it, and a finding counts it")
		flags.BoolVar(&s.expired, "expired", false, "only unsuccessful runs that are past their job's Expires, except backfills and due times that must each run")
		flags.BoolVar(&s.unexpired, "unexpired", false, "leave out the runs that --expired selects")
		flags.BoolVar(&s.keptSteps, "kept-steps", false, "only runs that have failed again after a redrive that has not repeated their failed steps")
	}
	_ = cmd.RegisterFlagCompletionFunc("status", cobra.FixedCompletions(statuses, cobra.ShellCompDirectiveNoFileComp))
}

// given returns the names of the flags that the command line has.
func (s *selection) given() []string {
	return slices.DeleteFunc(slices.Clone(selectionFlags), func(name string) bool { return !s.cmd.Flags().Changed(name) })
}

// query returns the parameters of the API for the flags and for a job, which is the only argument if there is one.
// It refuses an empty value: that is more likely an unset variable than the wish to select everything.
func (s *selection) query(c *command, args []string) (url.Values, error) {
	query := url.Values{}
	if len(args) == 1 {
		if args[0] == "" {
			return nil, usageError("the ID of the job is empty")
		}
		query.Set("job", args[0])
	}
	for _, f := range []struct{ flag, param, value string }{
		{"group", "group", s.group}, {"key", "key", s.key}, {"error", "error_group", s.errorLike}, {"error-part", "error", s.errorPart},
		{"since", "", s.since}, {"until", "", s.until}, {"due-from", "", s.dueFrom}, {"due-to", "", s.dueTo}, {"origin", "origin", s.origin},
		{"payload-part", "payload", s.payloadPart}, {"awaited-by", "awaited_by", s.awaitedBy},
	} {
		if f.value == "" && s.cmd.Flags().Changed(f.flag) {
			return nil, usageError("--" + f.flag + " is empty")
		}
		if f.value != "" && f.param != "" {
			query.Set(f.param, f.value)
		}
	}
	if s.awaitedBy != "" && !isExecution(s.awaitedBy) {
		return nil, usageError(fmt.Sprintf(`--awaited-by is %q; give the ID of an execution, as "chronos runs --verbose" shows it`, s.awaitedBy))
	}
	if err := s.addSwitches(query); err != nil {
		return nil, err
	}
	if err := kindQuery(s.cmd, query, s.kind); err != nil {
		return nil, err
	}
	for _, status := range s.statuses {
		if !slices.Contains(s.allowed, status) {
			return nil, usageError(fmt.Sprintf("--status is %q; %s takes %s", status, s.cmd.Name(), strings.Join(s.allowed, ", ")))
		}
		if s.neverRan && !slices.Contains(neverRunStatuses, status) {
			return nil, usageError(fmt.Sprintf("--status is %q; --never-ran takes %s", status, strings.Join(neverRunStatuses, ", ")))
		}
		query.Add("status", status)
	}
	for _, label := range s.labels {
		if err := checkSelector(label); err != nil {
			return nil, err
		}
		query.Set("labels", strings.Join(s.labels, ","))
	}
	return query, cmp.Or(s.addEnds(c, query), s.addDueTimes(c, query))
}

// addSwitches adds the parameters for the flags that take no value.
func (s *selection) addSwitches(query url.Values) error {
	if err := notBoth(s.cmd, "expired", "unexpired"); err != nil {
		return err
	}
	for _, f := range []struct {
		isOn               bool
		flag, param, value string
	}{
		{s.due, "due", "phase", "due"}, {s.dismissed, "dismissed", "dismissed", "true"},
		{s.neverRan, "never-ran", "never_ran", "true"}, {s.owed, "owed", "owed", "true"},
		{s.expired, "expired", "expired", "true"}, {s.unexpired, "unexpired", "expired", "false"},
		{s.keptSteps, "kept-steps", "kept_steps", "true"},
	} {
		if f.isOn {
			query.Set(f.param, f.value)
		} else if s.cmd.Flags().Changed(f.flag) {
			return falseSwitchError(f.flag)
		}
	}
	return nil
}

func falseSwitchError(flag string) error {
	return usageError("--" + flag + "=false selects nothing; leave it out")
}

// addEnds adds the parameters for --since and --until.
func (s *selection) addEnds(c *command, query url.Values) (err error) {
	var from, to time.Time
	if s.since != "" {
		if from, err = c.pastTimeFlag("--since", s.since); err != nil {
			return err
		}
		query.Set("ended_from", timeParam(from))
	}
	if s.until != "" {
		if to, err = c.pastTimeFlag("--until", s.until); err != nil {
			return err
		}
		if to.Before(from) {
			return usageError(fmt.Sprintf("--until is %s, which is before --since, %s", c.formatTime(to), c.formatTime(from)))
		}
		query.Set("ended_to", timeParam(to))
	}
	return nil
}

// addDueTimes adds the parameters for --due-from and --due-to.
func (s *selection) addDueTimes(c *command, query url.Values) error {
	for _, f := range []struct{ param, text string }{{"from", s.dueFrom}, {"to", s.dueTo}} {
		if f.text == "" {
			continue
		}
		t, err := c.serverTimeFlag("--due-"+f.param, f.text)
		if err != nil {
			return err
		}
		query.Set(f.param, timeParam(t))
	}
	return nil
}

// serverTimeFlag is pastTimeFlag, but takes any time in RFC 3339. Such a time comes from the server, whose clock may be ahead.
func (c *command) serverTimeFlag(flag, text string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return t, nil
	}
	return c.pastTimeFlag(flag, text)
}

// suggestErrorPart tells the user how many runs --error leaves out although their errors contain its text. That is
// only a hint, so it says nothing if the server cannot count them.
func (c *command) suggestErrorPart(ctx context.Context, a *api, query url.Values) {
	text := query.Get("error_group")
	if text == "" || query.Has("error") {
		return
	}
	query = with(query, "error", text)
	query.Del("node") // only lists know it
	query.Del("error_group")
	containing, err := a.countRuns(ctx, query, countMax)
	if err != nil || total(containing).Count == 0 {
		return
	}
	selected, err := a.countRuns(ctx, with(query, "error_group", text), countMax)
	if err != nil {
		return
	}
	if others := total(containing).Count - total(selected).Count; others > 0 {
		c.warn("%s left out, where this text is only a part of the error. --error-part selects by a part.", runsAre(others))
	}
}

// pastTimeFlag parses the value of a flag as a time in the past. A duration counts back from now, and 09:00 is the last such time.
func (c *command) pastTimeFlag(flag, text string) (time.Time, error) {
	now := time.Now()
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return now.Add(-d), nil
	}
	t, err := c.timeFlag(flag, text)
	if _, notClock := time.Parse("15:04", text); notClock == nil {
		t = t.AddDate(0, 0, -1)
	}
	if err != nil || t.After(now) {
		return t, usageError(fmt.Sprintf("%s is %q; write a duration like 90m or 48h, or a time that has passed, like %q", flag, text, c.formatTime(now.Add(-time.Hour))))
	}
	return t, nil
}

func timeParam(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// with returns a copy of a query in which a parameter has other values.
func with(query url.Values, name string, values ...string) url.Values {
	out := maps.Clone(query)
	out[name] = values
	return out
}

// unrepaired returns a copy of a query that leaves out the runs which are replaced or dismissed.
func unrepaired(query url.Values) url.Values {
	return with(with(query, "replaced", "false"), "dismissed", "false")
}

// countText writes a number of runs, which may be a floor.
func countText(n apijson.Count) string {
	if n.IsFloor {
		return "over " + strconv.Itoa(n.Count)
	}
	return strconv.Itoa(n.Count)
}

func total(c apijson.Counts) (sum apijson.Count) {
	for _, n := range []apijson.Count{c.Waiting, c.Running, c.Retrying, c.Failed, c.Succeeded, c.Other} {
		sum.Count += n.Count
		sum.IsFloor = sum.IsFloor || n.IsFloor
	}
	return sum
}

// countRuns counts the runs that a query selects, up to a number in each stage.
func (a *api) countRuns(ctx context.Context, query url.Values, upTo int) (out apijson.Counts, err error) {
	err = a.get(ctx, "/executions:counts?"+with(query, "up_to", strconv.Itoa(upTo)).Encode(), &out)
	return out, err
}

// errorsShown is how many kinds of errors a command names.
const errorsShown = 5

// errorLines returns a line, ready to print, for each of the most frequent errors of the runs that a query selects.
func (a *api) errorLines(ctx context.Context, query url.Values) (lines []string, err error) {
	var found apijson.ErrorGroups
	if err := a.get(ctx, "/executions:errors?"+with(query, "limit", strconv.Itoa(errorsShown)).Encode(), &found); err != nil {
		return nil, err
	}
	for _, g := range found.Items {
		line := fmt.Sprintf("%d like: %s", g.Count, escapeUnprintable(errorText(run(g.Example))))
		if found.IsFloor {
			line = "at least " + line
		}
		lines = append(lines, line)
	}
	if others := found.Groups - len(found.Items); others > 0 {
		lines = append(lines, "and "+plural(others, "other error"))
	}
	return lines, nil
}

// runs returns the newest runs that a query selects.
func (a *api) runs(ctx context.Context, query url.Values, limit int) (out []run, err error) {
	more := false
	err = eachItem(a.list(ctx, "/executions", query, limit, &more), func(x run) error {
		out = append(out, x)
		return nil
	})
	return out, err
}
