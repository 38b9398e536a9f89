package main

import (
	"context"
	"net/url"

	"github.com/spf13/cobra"
)

// retryCommand ends the delays of retries.
func (c *command) retryCommand() *cobra.Command {
	var f bulk
	cmd := &cobra.Command{
		Use: "retry EXECUTION | [JOB] --all", Short: "Start runs now that wait for a retry",
		Long: `End the delay of one execution that waits for a retry, or with --all of each one
that is selected. The IDs of executions are in "chronos runs --verbose".

Each keeps its place in its group and the attempts that it has left. Limits and
pauses still apply. For a run that has no attempts left, use "chronos redrive".`,
		Example: `  chronos retry mail --all --dry-run
  chronos retry bookings --all --group account/17
  chronos retry orders:0d5c2e6f0b1f8000-7k2m`,
		Args: mayHave("the ID of a job or an execution"), ValidArgsFunction: c.completeJobs,
		RunE: func(_ *cobra.Command, args []string) error {
			return c.changeRuns(&f, args, runChange{one: c.retryOne, all: c.retryAll, purposeOfAll: "to start all retries of a job"})
		},
	}
	f.addTo(cmd, []string{"pending"}, "the `STATUS` pending selects the retries of all jobs")
	c.addRaiseLevel(cmd)
	return cmd
}

func (c *command) retryOne(ctx context.Context, a *api, id string) error {
	var x run
	if err := a.changeOne(ctx, id, ":retry", nil, &x); err != nil {
		return err
	}
	return c.followRun(ctx, a, x, false, id+" is due now")
}

func (c *command) retryAll(ctx context.Context, a *api, f *bulk, query url.Values) error {
	selected, err := c.selectBatch(ctx, a, with(query, "awaits_retry", "true"), f.allowed)
	if err != nil {
		return err
	}
	if f.dryRun {
		return c.previewWithCauses(ctx, a, selected)
	}
	result := selected.result()
	result.Changed, err = a.changeBatch(ctx, selected, ":retry")
	switch {
	case err != nil:
		return err
	case c.json:
		return c.printJSON(result)
	case result.Matched == 0:
		return c.say("%s", f.emptyText("no waiting retry"))
	}
	return c.say("%s due now. Limits and pauses still apply.", runsAre(result.Changed))
}
