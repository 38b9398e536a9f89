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
	cmd := &cobra.Command{
		Use: "end-group JOB --group GROUP", Short: "End a job's work for a customer who leaves",
		Long: `Remove the schedule of a group, cancel its unfinished runs, dismiss its failures
and owed runs, and end its pause. Its history and its keys stay.

If the command fails, repeat it. It needs the actions cancel, redrive and
resume. To stop a group only for a while, use "chronos pause --group".`,
		Example: `  chronos end-group bill --group customer/4711`,
		Args:    needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := requireGroup(cmd, group, args[0]); err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			return c.endGroup(cmd.Context(), a, args[0], group)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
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
