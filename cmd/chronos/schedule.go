package main

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

// scheduleCommand sets the schedule of a group.
func (c *command) scheduleCommand() *cobra.Command {
	var group, payloadFile string
	cmd := &cobra.Command{
		Use: "schedule JOB EXPRESSION --group GROUP", Short: "Give a group its own schedule, or change it",
		Long: `Give a group its own schedule in a job, or change it. The expression is UTC
unless it names a zone; "chronos next" tries one out.

Without --payload-file, a schedule keeps its payload, which you must be allowed
to read. A new schedule then uses the payload of the job.`,
		Example: `  chronos schedule digest '0 9 * * MON' --group ann --payload-file ann.json`,
		Args:    takes("the ID of a job and a schedule in quotes", 2, 2), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(requireGroup(cmd, group, args[0]), refuseEmptyFilters(cmd, nil, "payload-file")); err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			var payload []byte
			if payloadFile != "" {
				payload, err = c.readFile(payloadFile)
			} else {
				payload, err = a.payloadToKeep(cmd.Context(), args[0], group)
			}
			if err != nil {
				return explainOlderServer(err)
			}
			next, err := a.shared.Schedule(cmd.Context(), args[0], group, args[1], payload)
			if err != nil {
				return a.fromShared(err)
			}
			for _, text := range scheduleWarnings(args[1]) {
				c.warn("Note: %s.", text)
			}
			return c.reportScheduled(args[0], group, next)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	cmd.Flags().StringVar(&payloadFile, "payload-file", "", "`FILE` with the payload of its runs; - is standard input")
	c.addRaiseLevel(cmd)
	return cmd
}

// payloadToKeep returns the payload of a group's schedule, nil if it has no schedule.
func (a *api) payloadToKeep(ctx context.Context, jobID, group string) ([]byte, error) {
	old, err := a.currentSchedule(ctx, schedulePath(jobID, group)+"&payloads=true")
	switch {
	case err != nil || old == nil:
		return nil, err
	case old.PayloadHidden:
		return nil, errors.New("not done: the schedule has a payload that you may not read, and would lose it; give it with --payload-file")
	}
	return append(old.Binary, old.Text...), nil
}

// currentSchedule reads the schedule at a path with all acknowledged changes. It returns nil if there is none.
func (a *api) currentSchedule(ctx context.Context, path string) (found *groupSchedule, err error) {
	err = a.get(ctx, path+"&sync=true", &found)
	var refused *apiError
	if errors.As(err, &refused) && refused.Status == http.StatusNotFound {
		return nil, nil
	}
	return found, err
}

func (c *command) reportScheduled(jobID, group string, next time.Time) error {
	switch {
	case c.json:
		return c.printJSON(struct {
			Group   string    `json:"group"`
			NextDue time.Time `json:"next_due,omitzero"`
		}{group, next})
	case next.IsZero():
		return c.say("group %s of %s has the schedule, but no next due time now; see %s", strconv.Quote(group), jobID, groupCommand("schedules", jobID, group))
	}
	return c.say("group %s of %s is due next at %s", strconv.Quote(group), jobID, c.formatTime(next))
}

func requireGroup(cmd *cobra.Command, group, jobID string) error {
	if !cmd.Flags().Changed("group") {
		return usageError(cmd.Name() + " needs --group; it does not change the job's own schedule")
	}
	return checkGroupFlag(cmd, group, []string{jobID})
}
