package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/apijson"
)

// endAllResult is what "chronos end-group" writes as JSON with --all-jobs or --dry-run. Its Jobs are from before the change.
type endAllResult struct {
	groupJobs
	DryRun   bool         `json:"dry_run"`
	Ended    []string     `json:"ended"`
	NotEnded []endFailure `json:"not_ended"`
	Left     []groupInJob `json:"left"` // what the group has afterwards; null if that was not read

	job string // the only one in which it ends; "" for all
}

// endFailure says why a group was not ended in a job.
type endFailure struct {
	Job   string `json:"job"`
	Error string `json:"error"`
}

// planEnd reads what a group has to end in a job, or in all jobs if job is empty.
func (a *api) planEnd(ctx context.Context, job, group string) (endAllResult, error) {
	found, err := a.readGroupJobs(ctx, job, group, true)
	if err == nil && job != "" && len(found.Jobs) == 0 {
		err = a.get(ctx, jobPath(job, ""), nil) // a wrong ID is reported as such
	}
	return endAllResult{groupJobs: found, Ended: []string{}, NotEnded: []endFailure{}, job: job}, err
}

// printPlan lists what will end. opening begins its first sentence.
func (c *command) printPlan(plan endAllResult, opening string) error {
	if c.json {
		return nil
	}
	group := strconv.Quote(plan.Group)
	if plan.PauseInAllJobs != nil && plan.job == "" {
		if err := c.say("%s %s is paused in all jobs. That pause ends last.", opening, group); err != nil || len(plan.Jobs) == 0 {
			return err
		}
	}
	if len(plan.Jobs) == 0 {
		return c.say("%s %s has nothing to end.", opening, group)
	}
	if err := c.say("%s %s has this to end, in %s:", opening, group, plural(len(plan.Jobs), "job")); err != nil {
		return err
	}
	for _, g := range plan.Jobs {
		var refusal []string
		if !g.CanEnd {
			refusal = []string{"you may not end it: that needs the actions cancel, redrive and resume"}
		}
		if err := c.printInJob(g, refusal...); err != nil {
			return err
		}
	}
	return nil
}

// previewEnd is the dry run of "chronos end-group", for all jobs if job is empty.
func (c *command) previewEnd(ctx context.Context, job, group string) error {
	a, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer a.close()
	plan, err := a.planEnd(ctx, job, group)
	if err != nil {
		return err
	}
	plan.DryRun = true
	if c.json {
		err = c.printJSON(plan)
	} else {
		err = c.printPlan(plan, "Dry run: group")
	}
	c.warnOfGroupGaps(ctx, a, plan.groupJobs)
	return err
}

// endGroupInAllJobs ends a group in each job that has something of it. It fails unless the group has ended in all those.
func (c *command) endGroupInAllJobs(ctx context.Context, a *api, group string) error {
	result, err := a.planEnd(ctx, "", group)
	if err != nil {
		return err
	}
	// From here on, a failed write to the output neither stops the change halfway nor hides that it is incomplete.
	printErr := c.printPlan(result, "Group")
	for _, g := range result.Jobs {
		if err := a.shared.EndGroup(ctx, g.Job, group); err != nil {
			result.NotEnded = append(result.NotEnded, endFailure{g.Job, strings.TrimPrefix(a.fromShared(err).Error(), "chronos: ")})
		} else {
			result.Ended = append(result.Ended, g.Job)
		}
	}
	after, readErr := a.readGroupJobs(ctx, "", group, true)
	if readErr == nil && after.PauseInAllJobs != nil {
		if err := a.endPauseInAllJobs(ctx, after); err != nil {
			result.NotEnded = append(result.NotEnded, endFailure{"*", "the pause in all jobs goes on: " + err.Error()})
		} else {
			after, readErr = a.readGroupJobs(ctx, "", group, true)
		}
	}
	if readErr == nil {
		result.Left = after.Jobs
	}
	printErr = cmp.Or(printErr, c.printEnded(result))
	c.warnOfGroupGaps(ctx, a, result.groupJobs)
	return cmp.Or(result.incompleteError(readErr), printErr)
}

// endPauseInAllJobs ends that pause of an ended group, unless it may hold work that has not ended.
func (a *api) endPauseInAllJobs(ctx context.Context, left groupJobs) error {
	if left.JobsHidden || slices.ContainsFunc(left.Jobs, func(g groupInJob) bool { return g.Schedule != nil || g.Unfinished > g.Running }) {
		return errors.New("it may hold work that has not ended")
	}
	return a.call(ctx, http.MethodPost, "/groups:resume", apijson.Group{Group: left.Group}, nil)
}

// printEnded says in which jobs the group has ended, and what it has now.
func (c *command) printEnded(r endAllResult) error {
	if c.json {
		return c.printJSON(r)
	}
	if len(r.Ended) > 0 {
		if err := c.paragraph(fmt.Sprintf("Group %q is ended in %s.", r.Group, strings.Join(r.Ended, ", ")), ""); err != nil {
			return err
		}
	}
	if len(r.Left) == 0 {
		return nil
	}
	if err := c.say("This is left, or has come meanwhile:"); err != nil {
		return err
	}
	for _, g := range r.Left {
		var stopping []string
		if r.isStopping(g) {
			stopping = []string{"a canceled run ends when its handler returns"}
		}
		if err := c.printInJob(g, stopping...); err != nil {
			return err
		}
	}
	return nil
}

// isStopping reports whether all that is left in a job may be attempts that EndGroup has canceled. It does not wait for them.
func (r endAllResult) isStopping(left groupInJob) bool {
	hasMore := left.Schedule != nil || left.Pause != nil || left.Failed+left.NeverRan > 0 || left.Unfinished > left.Running
	hadAsMany := func(before groupInJob) bool { return before.Job == left.Job && before.Running >= left.Running }
	return !hasMore && slices.Contains(r.Ended, left.Job) && slices.ContainsFunc(r.Jobs, hadAsMany)
}

// incompleteError names the jobs in which the group has not ended. readErr is the error of reading what is left.
func (r endAllResult) incompleteError(readErr error) error {
	var lines []string
	for _, f := range r.NotEnded {
		lines = append(lines, f.Job+": "+f.Error)
	}
	for _, g := range r.Left {
		isNamed := slices.ContainsFunc(r.NotEnded, func(f endFailure) bool { return f.Job == g.Job })
		if !isNamed && !r.isStopping(g) {
			lines = append(lines, g.Job+": the group has new work; stop what adds it")
		}
	}
	if readErr != nil {
		lines = append(lines, "cannot check what is left: "+readErr.Error())
	}
	if len(lines) == 0 {
		return nil
	}
	opening := fmt.Sprintf("the end of group %q is incomplete; the same command does the rest", r.Group)
	return errors.New(strings.Join(append([]string{opening}, lines...), "\n  "))
}
