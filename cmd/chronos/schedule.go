package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// scheduleCommand sets the schedule of a group.
func (c *command) scheduleCommand() *cobra.Command {
	var group, payloadFile string
	var drop []string
	cmd := &cobra.Command{
		Use: "schedule JOB EXPRESSION --group GROUP", Short: "Give a group its own schedule, or change it",
		Long: `Give a group its own schedule in a job, or change it. "chronos next" tries an
expression out.

The group keeps its time zone unless the expression names one, as with
CRON_TZ=UTC, and its payload unless you give --payload-file. It also keeps the
options that choose its days, such as until, short and except, unless the
expression has other values or you name them with --drop.

By default, a new schedule is in UTC, and uses the payload of the job.`,
		Example: `  chronos schedule digest '0 9 * * MON' --group ann --payload-file ann.json
  chronos schedule bill '0 9 1 * *' --group ann --drop until`,
		Args: takes("the ID of a job and a schedule in quotes", 2, 2), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(requireGroup(cmd, group, args[0]), refuseEmptyFilters(cmd, nil, "payload-file")); err != nil {
				return err
			}
			if err := bridge.CheckDrop(drop); err != nil {
				return usageError("--drop " + err.Error())
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			req := scheduleRequest{job: args[0], group: group, text: args[1], drop: drop, hasPayload: payloadFile != ""}
			if req.hasPayload {
				if req.payload, err = c.readFile(payloadFile); err != nil {
					return err
				}
			}
			done, err := a.schedule(cmd.Context(), req)
			if err != nil {
				return err
			}
			for _, text := range scheduleWarnings(strings.Join(append([]string{req.text}, done.Kept...), "; ")) {
				c.warn("Note: %s.", text)
			}
			return c.reportScheduled(req, done)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	cmd.Flags().StringVar(&payloadFile, "payload-file", "", "`FILE` with the payload of its runs; - is standard input")
	cmd.Flags().StringSliceVar(&drop, "drop", nil, "remove these `OPTIONS` of its schedule, such as until,except")
	c.addRaiseLevel(cmd)
	return cmd
}

// scheduleRequest is what the user has given to "chronos schedule".
type scheduleRequest struct {
	job, group, text string
	payload          []byte
	hasPayload       bool
	drop             []string
}

// scheduleResult is what "chronos schedule" has done. A user who may not read the job does not learn the stored schedules.
type scheduleResult struct {
	apijson.Rescheduled
	Created bool `json:"created,omitempty"`
}

// schedule edits the schedule of a group, or creates it.
func (a *api) schedule(ctx context.Context, req scheduleRequest) (done scheduleResult, err error) {
	body := apijson.Reschedule{Group: req.group, Schedule: req.text, PayloadBase64: base64.StdEncoding.EncodeToString(req.payload), Drop: req.drop}
	if req.hasPayload && len(req.payload) == 0 {
		body.Payload = new(string)
	}
	if err = a.call(ctx, http.MethodPost, jobPath(req.job, ":reschedule"), body, &done); isNotFound(err) {
		return a.createSchedule(ctx, req)
	}
	return done, err
}

func (a *api) createSchedule(ctx context.Context, req scheduleRequest) (scheduleResult, error) {
	next, err := a.shared.Schedule(ctx, req.job, req.group, req.text, req.payload)
	s := chronos.Cron(req.text)
	inWords := s.HashKey(store.SeriesID(req.job, req.group)).Describe()
	stored := apijson.Rescheduled{Group: req.group, NextDue: next, Schedule: s.String(), InWords: inWords}
	return scheduleResult{Rescheduled: stored, Created: true}, a.fromShared(err)
}

// currentSchedule reads the schedule at a path with all acknowledged changes. It returns nil if there is none.
func (a *api) currentSchedule(ctx context.Context, path string) (found *apijson.GroupSchedule, err error) {
	err = a.get(ctx, path+"&sync=true", &found)
	if isNotFound(err) {
		return nil, nil
	}
	return found, err
}

func (c *command) reportScheduled(req scheduleRequest, done scheduleResult) error {
	group := strconv.Quote(req.group)
	if done.Created && !req.hasPayload { // a mistyped name must not look like an edit
		c.warn("Note: group %s had no schedule. The new one uses the payload of the job.", group)
	} else if done.Created {
		c.warn("Note: group %s had no schedule.", group)
	}
	unasked := slices.DeleteFunc(slices.Clone(done.Dropped), func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return slices.Contains(req.drop, name)
	})
	if len(unasked) > 0 {
		c.warn("Warning: the new schedule drops %s. To keep an option, repeat the command with it after a semicolon.", strings.Join(unasked, "; "))
	}
	if c.json {
		return c.printJSON(done)
	}
	outcome := "is due next at " + c.formatTime(done.NextDue) + ", in your time zone"
	if done.NextDue.IsZero() {
		outcome = "has the schedule, but no next due time now; see " + groupCommand("schedules", req.job, req.group)
	}
	if err := c.say("group %s of %s %s", group, req.job, outcome); err != nil {
		return err
	}
	var details []string
	if done.InWords != "" {
		details = append(details, "schedule: "+escapeUnprintable(done.InWords))
	}
	if len(done.Kept) > 0 {
		details = append(details, "kept: "+escapeUnprintable(strings.Join(done.Kept, "; "))+" (--drop removes an option)")
	}
	if done.Former != "" {
		details = append(details, "was: "+escapeUnprintable(done.Former))
	}
	return c.printBelow(details)
}

func requireGroup(cmd *cobra.Command, group, jobID string) error {
	if !cmd.Flags().Changed("group") {
		return usageError(cmd.Name() + " needs --group; it does not change the job's own schedule")
	}
	return checkGroupFlag(cmd, group, []string{jobID})
}
