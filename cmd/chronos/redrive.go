package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// redriveCommand runs a failed execution again.
func (c *command) redriveCommand() *cobra.Command {
	var wait, startOver bool
	cmd := &cobra.Command{
		Use: "redrive JOB|EXECUTION", Short: "Run a failed execution again, with its payload",
		Long: `Run a failed execution again, with the payload and the due time that it had.

For a job, that is the failed run which "chronos why" shows. The IDs of others
are in "chronos runs JOB --failed --verbose".

With --wait, the exit code is 3 if the run does not succeed.`,
		Example: `  chronos redrive nightly-report --wait
  chronos redrive orders:0d5c2e6f0b1f8000-7k2m`,
		Args: needs("the ID of a job or an execution"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			defer a.close()
			id := args[0]
			if !strings.Contains(id, ":") { // a job: only the IDs of executions have a colon
				if id, err = a.newestFailure(cmd.Context(), id); err != nil {
					return err
				}
			}
			body := map[string]any{}
			if startOver {
				body["start_over"] = true
			}
			var x run
			if err := a.call(cmd.Context(), http.MethodPost, "/executions/"+escaped(id)+":redrive", body, &x, nil); err != nil {
				return err
			}
			return c.followRun(cmd.Context(), a, x, wait, fmt.Sprintf("%s runs again for %s", x.Job, c.formatTime(x.Due)))
		},
	}
	cmd.Flags().BoolVarP(&wait, "wait", "w", false, "wait until the run has ended")
	cmd.Flags().BoolVar(&startOver, "start-over", false, "begin anew, not at the checkpoint that it has")
	return cmd
}

// newestFailure returns the ID of the run that "chronos redrive JOB" repeats: the newest failed run
// of the job whose work no later run has done. It returns an error if there is none.
func (a *api) newestFailure(ctx context.Context, jobID string) (string, error) {
	var cluster status
	if err := a.get(ctx, "/cluster", &cluster); err != nil {
		return "", err
	}
	// If the cluster keeps the payloads of failed triggers, those count even after a later success.
	failed, err := a.unresolvedFailures(ctx, jobID, cluster.keepsPayloads())
	if err != nil {
		return "", err
	}
	if len(failed) == 0 {
		// Fetch the job and discard it, so that a wrong ID is reported as such, not as "no failed run".
		// With a failed run it need not exist: a redrive brings a removed job back.
		if err := a.get(ctx, jobPath(jobID, ""), nil); err != nil {
			return "", err
		}
		return "", fmt.Errorf("%s has no failed run that a later one has not made up for; to repeat another, give its ID, from: chronos runs %s --verbose", jobID, jobID)
	}
	return failed[0].ID, nil
}

// failuresMax is how many failed runs of a job are looked at.
const failuresMax = 100

// keepsPayloads reports whether a failed trigger keeps its payload for a redrive. That needs feature
// level 4.
func (s status) keepsPayloads() bool { return s.Level >= 4 }

// unresolvedFailures returns the failed runs of a job whose work is still undone, newest first. A
// later success resolves a failure if both have the same origin, such as the schedule or a trigger.
// It does not resolve a run that was triggered with its own payload, provided that the scheduler
// keeps such payloads (keepsPayloads).
func (a *api) unresolvedFailures(ctx context.Context, jobID string, keepsPayloads bool) (unresolved []run, err error) {
	failed, err := a.runs(ctx, url.Values{"job": {jobID}, "status": unsuccessful}, failuresMax)
	if err != nil {
		return nil, err
	}
	lastSuccess := map[string]time.Time{} // by origin; zero if there is none
	for _, failure := range failed {
		if keepsPayloads && failure.HasPayload {
			unresolved = append(unresolved, failure)
			continue
		}
		succeededAt, known := lastSuccess[failure.Origin]
		if !known {
			newest, err := a.runs(ctx, url.Values{"job": {jobID}, "status": {"succeeded"}, "origin": {failure.Origin}}, 1)
			if err != nil {
				return nil, err
			}
			if len(newest) > 0 {
				succeededAt = newest[0].EndedAt
			}
			lastSuccess[failure.Origin] = succeededAt
		}
		if failure.EndedAt.After(succeededAt) {
			unresolved = append(unresolved, failure)
		}
	}
	return unresolved, nil
}
