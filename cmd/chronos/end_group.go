package main

import (
	"context"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"
)

// endGroupCommand ends all that a job does for a group.
func (c *command) endGroupCommand() *cobra.Command {
	var group string
	var allJobs, dryRun bool
	cmd := &cobra.Command{
		Use: "end-group JOB|--all-jobs --group GROUP", Short: "End the work for a customer who leaves",
		Long: `Remove the schedule of a group, cancel its unfinished runs, dismiss its failures
and the work that never ran, and end its pause. Its history and its keys stay,
and the calls of AfterFailure for earlier failures go on.

With --all-jobs, it lists what will end, and ends the group in each of those
jobs. It fails, and names the jobs, if one refuses or the group has new work
afterwards. Otherwise, it ends a pause in all jobs, too. It leaves out the jobs
that you may not read, and warns of that.

If the command fails, repeat it. It needs the actions cancel, redrive and
resume. To stop a group only for a while, use "chronos pause --group".`,
		Example: `  chronos end-group bill --group customer/4711
  chronos end-group --all-jobs --group customer/4711 --dry-run`,
		Args: needsJobOrAllJobs(&allJobs, needs("the ID of a job")), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			job := ""
			if !allJobs {
				job = args[0]
				if err := requireGroup(cmd, group, job); err != nil {
					return err
				}
			}
			if dryRun {
				return c.previewEnd(cmd.Context(), job, group)
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			if allJobs {
				return c.endGroupInAllJobs(cmd.Context(), a, group)
			}
			return c.endGroup(cmd.Context(), a, job, group)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "in place of a job: end the group in each job")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would end; also works with --dir")
	c.addRaiseLevel(cmd)
	return cmd
}

// endResult is what "chronos end-group" has done, as far as the user may read the job.
type endResult struct {
	Group    string  `json:"group"`
	Former   string  `json:"former,omitempty"`
	Canceled *phases `json:"canceled,omitempty"`
}

func (c *command) endGroup(ctx context.Context, a *api, job, group string) error {
	scope := url.Values{"job": {job}, "group": {group}}
	unfinished, err := a.countPhases(ctx, scope)
	if err != nil {
		return err
	}
	done := endResult{Group: group, Canceled: unfinished}
	if old, _ := a.currentSchedule(ctx, schedulePath(job, group)); old != nil { // the user need not be allowed to read
		done.Former = old.Schedule
	}
	if err := a.shared.EndGroup(ctx, job, group); err != nil {
		return a.fromShared(err)
	}
	if runs, err := a.runs(ctx, scope, 1); err == nil && len(runs) == 0 && done.Former == "" {
		c.warn("Warning: group %s had no schedule and no runs. Check the name: chronos schedules %s", strconv.Quote(group), job)
	}
	if c.json {
		return c.printJSON(done)
	}
	if err := c.say("group %s of %s is ended", strconv.Quote(group), job); err != nil {
		return err
	}
	if done.Former != "" {
		if err := c.printBelow([]string{"was: " + escapeUnprintable(done.Former)}); err != nil {
			return err
		}
	}
	return c.sayCanceled("That has canceled", unfinished)
}
