package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// redriveCommand runs failed executions again.
func (c *command) redriveCommand() *cobra.Command {
	var f redriveFlags
	cmd := &cobra.Command{
		Use: "redrive JOB|EXECUTION | [JOB] --all", Short: "Run failed executions again, with their payloads",
		Long: `Run a failed execution again, with the due time that it had. An item keeps its
payload, and a scheduled run gets the newest.

For a job, that is the failed run which "chronos why" shows. The IDs of others
are in "chronos runs JOB --failed --verbose".

With --all, each selected run that failed, timed out or was lost runs again,
oldest first. Without --since, that is all which the history has. Runs that a
newer trigger has replaced are left out, and so are dismissed ones.

Due times that were skipped, missed or dropped run by the ID of their record, or
with --all --never-ran. --all leaves out those that were skipped on purpose, and
all runs of a schedule that was removed.

Work that is past its job's Expires runs only with --all --expired, or by its
ID; --unexpired refuses that, too. Expiry is checked only now: a redriven run
that has to wait can still start late.

With --failed-steps, all failed steps run again. That is a risk: a step whose
fallback has done the work runs too. --kept-steps selects the runs that a
redrive without --failed-steps has not mended.

With --wait, the exit code is 3 if a run does not succeed.`,
		Example: `  chronos redrive nightly-report --wait
  chronos redrive orders:0d5c2e6f0b1f8000-7k2m
  chronos redrive reminders --all --since 1h --dry-run
  chronos redrive billing --all --never-ran --owed
  chronos redrive payouts --all --kept-steps --failed-steps --dry-run
  chronos redrive --all --error-part 'status 503' --since 09:00 --until 09:40`,
		Args: mayHave("the ID of a job or an execution"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := cmp.Or(notBoth(cmd, "all", "start-over"), notBoth(cmd, "never-ran", "dismissed"),
				notBoth(cmd, "never-ran", "failed-steps"), notBoth(cmd, "start-over", "failed-steps"))
			if err != nil {
				return err
			}
			if !f.unexpired && cmd.Flags().Changed("unexpired") {
				return falseSwitchError("unexpired")
			}
			return c.changeRuns(&f.bulk, args, runChange{
				one: func(ctx context.Context, a *api, id string) error { return c.redriveOne(ctx, a, &f, id) },
				all: func(ctx context.Context, a *api, _ *bulk, query url.Values) error {
					return c.redriveAll(ctx, a, &f, query)
				},
			}, "unexpired")
		},
	}
	f.addTo(cmd, redrivableStatuses, "runs with this `STATUS` instead of the failed ones, such as missed; can be repeated")
	cmd.Flags().BoolVar(&f.dismissed, "dismissed", false, "the dismissed runs instead of the others")
	cmd.Flags().BoolVarP(&f.wait, "wait", "w", false, "wait until the runs have ended")
	cmd.Flags().BoolVar(&f.startOver, "start-over", false, "begin anew, not at the checkpoint that it has")
	cmd.Flags().BoolVar(&f.failedSteps, "failed-steps", false, "repeat all failed steps, even a step whose fallback has done the work")
	c.addRaiseLevel(cmd)
	return cmd
}

// redriveOne runs an execution again, or the newest failure of a job.
func (c *command) redriveOne(ctx context.Context, a *api, f *redriveFlags, id string) (err error) {
	isNamed := isExecution(id)
	if !isNamed {
		if id, err = c.newestFailure(ctx, a, id); err != nil {
			return err
		}
	}
	var before, x run
	if f.unexpired || !isNamed {
		if before, err = a.readUnexpired(ctx, id); err != nil {
			return err
		}
	} else {
		_ = a.get(ctx, "/executions/"+escaped(id), &before) // a caller who may not read the record can still redrive it
	}
	if f.dryRun {
		if err := c.previewOne(ctx, a, id); err != nil {
			return err
		}
		return cmp.Or(c.reportExpiredRun(before), c.reportFailedStepsRisk(f.failedSteps))
	}
	runs := 1
	if before.neverRan() {
		if runs, err = a.runsOf(ctx, before); err != nil {
			return err
		}
	}
	if err := a.changeOne(ctx, id, ":redrive", apijson.Redrive{StartOver: f.startOver, FailedSteps: f.failedSteps}, &x); err != nil {
		return err
	}
	if runs > 1 {
		return c.followRange(ctx, a, before, runs, f.wait)
	}
	if err := c.reportExpiredRun(before); err != nil {
		return err
	}
	x.Expired = before.Expired
	how := "again"
	if before.neverRan() {
		how = "late"
	}
	return c.followRun(ctx, a, x, f.wait, fmt.Sprintf("%s runs %s for %s", x.Job, how, c.formatTime(cmp.Or(x.At, x.Due))))
}

// newestFailure returns the ID of the run that "chronos redrive JOB" repeats, and warns if the job has further ones.
func (c *command) newestFailure(ctx context.Context, a *api, jobID string) (string, error) {
	failed, err := a.openFailures(ctx, jobID)
	if err != nil {
		return "", err
	}
	if len(failed) > 1 && !c.json {
		c.warn("This is only the newest failed run. For all: chronos redrive %s --all --dry-run", jobID)
	}
	return failed[0].ID, nil
}

// reportFailedStepsRisk tells a person in a dry run what --failed-steps risks, if that flag applies.
func (c *command) reportFailedStepsRisk(applies bool) error {
	if c.json || !applies {
		return nil
	}
	return c.paragraph("With --failed-steps, a step whose fallback has done the work runs too. Check that the work of each failed step is still undone.", "")
}

// openFailures returns the failed runs of a job whose work no later run has done, newest first. "chronos redrive
// JOB" repeats the first. It returns an error if there is none.
func (a *api) openFailures(ctx context.Context, jobID string) ([]run, error) {
	failed, err := a.unresolvedFailures(ctx, url.Values{"job": {jobID}})
	if err != nil || len(failed) > 0 {
		return failed, err
	}
	// Fetch the job and discard it, so that a wrong ID is reported as such, not as "no failed run".
	// With a failed run it need not exist: a redrive brings a removed job back.
	if err := a.get(ctx, jobPath(jobID, ""), nil); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%s has no failed run that a later one has not made up for; to repeat others, add --all, or give an ID from: chronos runs %s --verbose", jobID, jobID)
}

// failuresMax is how many failed runs of a job are looked at.
const failuresMax = 100

// unresolvedFailures returns the failed runs of a job or group whose work is still undone, newest first. A
// later success resolves a failure if both have the same origin, such as the schedule or a trigger.
// It does not resolve a trigger with a group, or one with its own payload.
// The schedule of each group is an origin of its own.
func (a *api) unresolvedFailures(ctx context.Context, scope url.Values) (unresolved []run, err error) {
	failed, err := a.wantedRuns(ctx, with(unrepaired(scope), "status", unsuccessful...), failuresMax)
	if err != nil {
		return nil, err
	}
	lastSuccess := map[string]time.Time{} // by query; zero if there is none
	for _, failure := range failed {
		successes := url.Values{"job": {failure.Job}, "status": {"succeeded"}, "origin": {string(failure.Origin)}}
		if failure.isOfGroupSchedule() {
			successes.Set("group", failure.Group)
		} else if failure.HasPayload || failure.Group != "" {
			unresolved = append(unresolved, failure)
			continue
		}
		succeededAt, known := lastSuccess[successes.Encode()]
		if !known {
			newest, err := a.runs(ctx, successes, 1)
			if err != nil {
				return nil, err
			}
			if len(newest) > 0 {
				succeededAt = newest[0].EndedAt
			}
			lastSuccess[successes.Encode()] = succeededAt
		}
		if failure.EndedAt.After(succeededAt) {
			unresolved = append(unresolved, failure)
		}
	}
	return unresolved, nil
}

// wantedRuns is runs without those whose schedule is gone or has ended before them.
func (a *api) wantedRuns(ctx context.Context, query url.Values, limit int) ([]run, error) {
	return a.runs(ctx, with(query, "wanted", "true"), limit)
}

// isUnwanted reports whether no bulk repair would take a run: its schedule is gone or has ended before it, or it was left
// out on purpose. x may be nil.
func (a *api) isUnwanted(ctx context.Context, x *run) (bool, error) {
	if x == nil || (x.Origin != "schedule" && x.Origin != "backfill") || !x.Final || x.Status == "succeeded" {
		return false, nil
	}
	due := x.Due.Format(time.RFC3339Nano)
	query := url.Values{"job": {x.Job}, "origin": {string(x.Origin)}, "from": {due}, "to": {due}}
	if x.Group != "" {
		query.Set("group", x.Group)
	}
	wanted, err := a.wantedRuns(ctx, query, 1)
	return len(wanted) == 0, err
}
