package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
)

// needsJobOrAllJobs takes the arguments that jobs accepts, or the flag --all-jobs with --group. A missing job alone never
// means all jobs, because it may be a variable that nobody has set.
func needsJobOrAllJobs(allJobs *bool, jobs cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case !*allJobs:
			return jobs(cmd, args)
		case len(args) > 0:
			return usageError("give a job or --all-jobs, not both")
		case !cmd.Flags().Changed("group"):
			return usageError("--all-jobs needs --group")
		}
		return refuseEmptyFilters(cmd, nil, "group")
	}
}

// groupInJob is all that "chronos end-group" would end in one job.
type groupInJob struct {
	apijson.GroupInJob

	whole json.RawMessage // as the server has sent it
}

// MarshalJSON passes on the server's answer, which has more fields.
func (g groupInJob) MarshalJSON() ([]byte, error) { return g.whole, nil }

// groupJobs is what a group has in all jobs that the user may read.
type groupJobs struct {
	Group      string       `json:"group"`
	Jobs       []groupInJob `json:"jobs"`
	JobsHidden bool         `json:"jobs_hidden"`   // other jobs may have the group, too
	IsUnknown  bool         `json:"unknown_group"` // not even the history has it, so the name may be mistyped

	PauseInAllJobs *apijson.PausedGroup `json:"pause_in_all_jobs,omitempty"`
}

// readGroupJobs reads all pages, for all jobs if job is empty. With sync, the answer has each write that was acknowledged
// before; that needs a leader.
func (a *api) readGroupJobs(ctx context.Context, job, group string, sync bool) (groupJobs, error) {
	out := groupJobs{Group: group, Jobs: []groupInJob{}}
	query := url.Values{"group": {group}, "sync": {strconv.FormatBool(sync)}}
	if job != "" {
		query.Set("job", job)
	}
	var gaps listGaps
	for item, err := range a.listWithGaps(ctx, "/groups:jobs", query, 0, nil, &gaps) {
		if err != nil {
			return out, err
		}
		g := groupInJob{whole: item}
		if err := json.Unmarshal(item, &g.GroupInJob); err != nil {
			return out, err
		}
		out.Jobs = append(out.Jobs, g)
	}
	out.JobsHidden = gaps.JobsHidden
	out.PauseInAllJobs = gaps.PauseInAllJobs
	if len(out.Jobs) > 0 {
		return out, nil
	}
	history, err := a.runs(ctx, query, 1)
	out.IsUnknown = len(history) == 0
	return out, err
}

// describeInJob returns what a group has in a job, ready to print.
func (c *command) describeInJob(g groupInJob) (lines []string) {
	if s := g.Schedule; s != nil {
		text := "schedule: " + cmp.Or(s.InWords, s.Schedule)
		if !s.NextDue.IsZero() && !s.Paused {
			text += "; next at " + c.formatTime(s.NextDue)
		}
		lines = append(lines, text)
	}
	if g.Pause != nil {
		lines = append(lines, c.describePause(*g.Pause))
	}
	if g.Unfinished > 0 {
		lines = append(lines, plural(g.Unfinished, "unfinished run")+": "+g.phasesText())
	}
	if g.Failed > 0 {
		lines = append(lines, plural(g.Failed, "failed run"))
	}
	if g.NeverRan > 0 {
		lines = append(lines, plural(g.NeverRan, "record")+" of work that never ran")
	}
	for i := range lines {
		lines[i] = escapeUnprintable(lines[i])
	}
	return lines
}

// phasesText counts the runs of each phase that has some.
func (g groupInJob) phasesText() string {
	var parts []string
	for _, phase := range []struct {
		count int
		name  string
	}{{g.Running, "running"}, {g.Due, "due"}, {g.Retrying, "to be retried"}, {g.Sleeping, "sleeping"}, {g.Booked, "booked for later"}} {
		if phase.count > 0 {
			parts = append(parts, fmt.Sprint(phase.count, " ", phase.name))
		}
	}
	return strings.Join(parts, ", ")
}

func (c *command) describePause(p apijson.PausedGroup) string {
	text := pausedWords(p) + " since " + c.formatTime(p.PausedAt)
	if p.Failed != "" {
		return text + ", because a run has failed"
	}
	if p.PausedBy != "" {
		text += " by " + p.PausedBy
	}
	if p.PauseNote != "" {
		text += ": " + p.PauseNote
	}
	return text
}

// printInJob prints the name of a job, what the group has there, and further lines that are ready to print.
func (c *command) printInJob(g groupInJob, further ...string) error {
	if err := c.say("%s", g.Job); err != nil {
		return err
	}
	return c.printBelow(append(c.describeInJob(g), further...))
}

// warnOfGroupGaps says if an answer about a group may lack jobs, or if the group's name may be mistyped.
func (c *command) warnOfGroupGaps(ctx context.Context, a *api, found groupJobs) {
	if found.IsUnknown {
		c.warn("Warning: group %s has no schedule, pause or run in any job. Check the name.", strconv.Quote(found.Group))
		c.suggestGroups(ctx, a, found.Group)
	}
	if found.JobsHidden {
		c.warn("Warning: you may not read every job, and the others may have this group, too.")
	}
}

// suggestGroups names the groups that contain a name. That is only a hint, so it ignores errors.
func (c *command) suggestGroups(ctx context.Context, a *api, name string) {
	var similar apijson.Search
	if a.get(ctx, "/search?q="+url.QueryEscape(name), &similar) != nil || len(similar.Groups) == 0 {
		return
	}
	for i, group := range similar.Groups {
		similar.Groups[i] = strconv.Quote(group)
	}
	c.warn("Groups with similar names: %s", strings.Join(similar.Groups, ", "))
}

// explainGroupInAllJobs answers "chronos why --all-jobs".
func (c *command) explainGroupInAllJobs(ctx context.Context, a *api, group string) error {
	found, err := a.readGroupJobs(ctx, "", group, false)
	if err != nil {
		return err
	}
	if c.json {
		err = c.printJSON(found)
	} else {
		err = c.printGroupJobs(ctx, a, found)
	}
	c.warnOfGroupGaps(ctx, a, found)
	return err
}

func (c *command) printGroupJobs(ctx context.Context, a *api, found groupJobs) error {
	if p := found.PauseInAllJobs; p != nil {
		if err := c.printAdviceBelow(c.sentenceOfPause(*p), []string{resumeInAllJobsCommand(found.Group)}); err != nil {
			return err
		}
	}
	for _, g := range found.Jobs {
		var causes []string
		if g.Failed > 0 {
			var err error
			causes, err = a.errorLines(ctx, url.Values{"job": {g.Job}, "group": {found.Group}, "status": unsuccessful, "dismissed": {"false"}})
			if err != nil {
				return err
			}
		}
		if err := c.printInJob(g, append(causes, groupCommand("why", g.Job, found.Group))...); err != nil {
			return err
		}
	}
	if len(found.Jobs) > 0 || found.IsUnknown || found.PauseInAllJobs != nil {
		return nil
	}
	text := fmt.Sprintf("Group %q has no schedule, pause, unfinished run or open failure. For its history:", found.Group)
	return c.printAdviceBelow(text, []string{"chronos runs --group " + findings.ShellWord(found.Group)})
}
