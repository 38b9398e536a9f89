package main

import (
	"cmp"
	"context"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/chronosclient"
)

// eraseCommand removes the data of a customer.
func (c *command) eraseCommand() *cobra.Command {
	var group, job string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "erase --group GROUP | --job JOB", Short: "Remove a group or a job with all its data, for good",
		Long: `Cancel and remove the runs of a group in every job, or a job with its runs and
versions. Their payloads, outputs, errors, logs and keys go with them, and so do
the schedules of groups.

This cannot be undone; "chronos runs --group" shows what a group has. The data
leaves the files within 24 hours. Older backups keep it. The program has to
allow this (chronoshttp.Config.AllowErase).`,
		Example: `  chronos erase --group customer/4711
  chronos erase --job digest/4711 --dry-run`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if group == "" && job == "" {
				return usageError("name what to erase, with --group or --job")
			}
			if err := cmp.Or(notBoth(cmd, "group", "job"), refuseEmptyFilters(cmd, nil, "group", "job")); err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			return c.erase(cmd.Context(), a, job, group, dryRun)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "erase this `GROUP` in every job")
	cmd.Flags().StringVar(&job, "job", "", "erase this `JOB`")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only count the runs that it would erase and cancel")
	c.addRaiseLevel(cmd)
	return cmd
}

// erase erases a job or a group, and says which unfinished runs that cancels.
func (c *command) erase(ctx context.Context, a *api, job, group string, dryRun bool) error {
	query := url.Values{"group": {group}}
	if job != "" {
		query = url.Values{"job": {job}}
	}
	unfinished, err := a.countPhases(ctx, query)
	switch {
	case err != nil:
		return err
	case dryRun:
		return c.previewErasure(ctx, a, query, unfinished)
	case job != "":
		err = c.eraseJob(ctx, a.shared, job)
	default:
		err = c.eraseGroup(ctx, a.shared, group)
	}
	if err != nil || c.json {
		return a.fromShared(err)
	}
	return c.sayCanceled("That has canceled", unfinished)
}

func (c *command) previewErasure(ctx context.Context, a *api, query url.Values, unfinished *phases) error {
	selected, err := c.selectBatch(ctx, a, query, allStatuses)
	if err != nil {
		return err
	}
	selected.phases = unfinished
	if err := c.preview(ctx, a, selected, nil); err != nil || c.json {
		return err
	}
	return c.sayCanceled("Erasing them cancels", unfinished)
}

func (c *command) eraseGroup(ctx context.Context, shared *chronosclient.Client, group string) error {
	erased, err := shared.Erase(ctx, group)
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(map[string]int{"count": erased})
	}
	return c.say("Runs erased: %d. The files follow within 24 hours.", erased)
}

func (c *command) eraseJob(ctx context.Context, shared *chronosclient.Client, job string) error {
	if err := shared.Delete(ctx, job, chronosclient.DeleteOptions{Erase: true}); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(map[string]any{"job": job, "erased": true})
	}
	return c.say("%s is erased. The files follow within 24 hours.", job)
}
