package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/apijson"
)

// cancelCommand ends unfinished runs.
func (c *command) cancelCommand() *cobra.Command {
	var b bulk
	cmd := &cobra.Command{
		Use: "cancel EXECUTION | [JOB] --all", Short: "Cancel runs that wait or are running",
		Long: `Cancel one execution, or with --all each unfinished one that is selected. The
IDs of executions are in "chronos runs --verbose".

A waiting run ends at once. A running one is asked to stop, and ends when its
handler returns. The schedule goes on; "chronos pause" stops it.

Pending runs include those that are booked for later, and those that sleep or
wait for a signal or their children. --dry-run counts them, and --due leaves
them alone. To cancel only the runs that are retrying after a certain error, use
--error-part instead of --due. Canceling a parent also cancels its children.`,
		Example: `  chronos cancel orders:0d5c2e6f0b1f8000-7k2m
  chronos cancel reminders --all --group order/17
  chronos cancel import --all --dry-run
  chronos cancel import --all --due`,
		Args: mayHave("the ID of a job or an execution"), ValidArgsFunction: c.completeJobs,
		RunE: func(_ *cobra.Command, args []string) error {
			return c.changeRuns(&b, args, runChange{one: c.cancelOne, all: c.cancelAll, purposeOfAll: "to cancel all unfinished runs of a job"})
		},
	}
	b.addTo(cmd, unfinishedStatuses, "only runs with this `STATUS`: pending or running")
	cmd.Flags().BoolVar(&b.due, "due", false, "only the backlog: runs whose time has come, and that still wait")
	return cmd
}

// cancelOne cancels an execution. It fails if that has ended in another way, because its work may be done.
func (c *command) cancelOne(ctx context.Context, a *api, id string) error {
	var whole json.RawMessage
	if err := a.changeOne(ctx, id, ":cancel", nil, &whole); err != nil {
		return err
	}
	var x run
	if err := json.Unmarshal(whole, &x); err != nil {
		return err
	}
	switch {
	case x.Final && x.Status != "canceled":
		return fmt.Errorf("%s cannot be canceled, because it has ended: %s", id, x.Status)
	case c.json:
		return c.printJSON(whole)
	case x.Final:
		return c.say("%s is canceled", id)
	}
	return c.say("%s is asked to stop, and ends when its handler returns", id)
}

func (c *command) cancelAll(ctx context.Context, a *api, b *bulk, query url.Values) error {
	selected, err := c.selectBatch(ctx, a, query, unfinishedStatuses)
	if err != nil {
		return err
	}
	n := selected.counts
	if selected.phases, err = a.countPhases(ctx, selected.query); err != nil {
		return err
	}
	if b.dryRun {
		return c.preview(ctx, a, selected, cancelSummary(selected, a.programStopped))
	}
	changed, err := a.cancelBatch(ctx, selected, query)
	switch {
	case err != nil:
		return err
	case c.json:
		result := selected.result()
		result.Changed = changed
		return c.printJSON(result)
	case selected.matched.Count == 0 && changed == 0:
		return c.say("%s", b.emptyText("no unfinished run"))
	case n.Running.Count > 0:
		err = c.say("%s canceled or asked to stop. A running one ends when its handler returns.", runsAre(changed))
	default:
		err = c.say("%s canceled.", runsAre(changed))
	}
	if err != nil || !selected.phases.hasLater() {
		return err
	}
	return c.printBelow([]string{selected.phases.waitingText()})
}

// cancelSummary returns the lines of a dry run.
func cancelSummary(b batch, programStopped bool) []string {
	lines := []string{unfinishedText(b.counts, programStopped)}
	if b.phases != nil {
		lines = append(lines, b.phases.waitingText())
	}
	if b.phases.hasLater() && b.phases.Due > 0 {
		lines = append(lines, "to cancel only the due ones, add --due")
	}
	return lines
}

// cancelBatch cancels the runs that a query has selected, and returns how many have changed.
func (a *api) cancelBatch(ctx context.Context, b batch, query url.Values) (int, error) {
	isWholeGroup := len(query) == 2 && query.Has("job") && query.Has("group")
	if !isWholeGroup {
		return a.changeBatch(ctx, b, ":cancel")
	}
	job, group := query.Get("job"), query.Get("group")
	if a.note != "" { // the client has no notes
		var changed apijson.Changed
		err := a.call(ctx, http.MethodPost, jobPath(job, ":cancel-group?")+url.Values{"note": {a.note}}.Encode(), apijson.Group{Group: group}, &changed)
		return changed.Count, explainPartialChange(err)
	}
	n, err := a.shared.CancelGroup(ctx, job, group) // even without runs: an outbox may have rows
	if b.matched.Count == 0 && errors.Is(err, chronosclient.ErrNotFound) {
		return 0, nil
	}
	return n, explainPartialChange(a.fromShared(err))
}

// unfinishedText counts unfinished runs by their stage. Without a program, none is running.
func unfinishedText(n apijson.Counts, programStopped bool) string {
	if programStopped {
		return countText(total(apijson.Counts{Running: n.Running, Waiting: n.Waiting, Retrying: n.Retrying})) + " unfinished"
	}
	return fmt.Sprintf("%s running, %s waiting, %s to be retried", countText(n.Running), countText(n.Waiting), countText(n.Retrying))
}
