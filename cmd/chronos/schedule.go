package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// scheduleCommand sets the schedule of a group.
func (c *command) scheduleCommand() *cobra.Command {
	var group, payloadFile string
	cmd := &cobra.Command{
		Use: "schedule JOB EXPRESSION --group GROUP", Short: "Give a group its own schedule, or change it",
		Long: `Give a group its own schedule in a job, or change it. "chronos next" tries an
expression out.

The group keeps its time zone unless the expression names one, as with
CRON_TZ=UTC, and its payload unless you give --payload-file. Repeat the options
that it should keep, such as "; until=2027-12-31".

By default, a new schedule is in UTC, and uses the payload of the job.`,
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
			req := scheduleRequest{job: args[0], group: group, text: args[1], hasPayload: payloadFile != ""}
			if req.hasPayload {
				if req.payload, err = c.readFile(payloadFile); err != nil {
					return err
				}
			}
			done, err := a.schedule(cmd.Context(), req)
			if err != nil {
				return explainOlderServer(err)
			}
			for _, text := range scheduleWarnings(args[1]) {
				c.warn("Note: %s.", text)
			}
			return c.reportScheduled(req, done)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	cmd.Flags().StringVar(&payloadFile, "payload-file", "", "`FILE` with the payload of its runs; - is standard input")
	c.addRaiseLevel(cmd)
	return cmd
}

// scheduleRequest is what the user has given to "chronos schedule".
type scheduleRequest struct {
	job, group, text string
	payload          []byte
	hasPayload       bool
}

// scheduleResult is what "chronos schedule" has done. A user who may not read the job does not learn the stored schedules.
type scheduleResult struct {
	Group    string    `json:"group"`
	NextDue  time.Time `json:"next_due,omitzero"`
	Schedule string    `json:"schedule,omitempty"`
	InWords  string    `json:"schedule_in_words,omitempty"`
	Former   string    `json:"former,omitempty"`
	Dropped  []string  `json:"dropped,omitempty"`
	Created  bool      `json:"created,omitempty"`
}

// schedule edits the schedule of a group, or creates it.
func (a *api) schedule(ctx context.Context, req scheduleRequest) (done scheduleResult, err error) {
	body := map[string]string{"group": req.group, "schedule": req.text}
	if len(req.payload) > 0 {
		body["payload_base64"] = base64.StdEncoding.EncodeToString(req.payload)
	} else if req.hasPayload {
		body["payload"] = ""
	}
	err = a.call(ctx, http.MethodPost, jobPath(req.job, ":reschedule"), body, &done)
	switch {
	case isUnknownCall(err):
		return a.scheduleOnOlderServer(ctx, req)
	case isNotFound(err):
		return a.createSchedule(ctx, req)
	}
	return done, err
}

// scheduleOnOlderServer reads the zone and the payload to keep, because the server can only replace a whole schedule.
func (a *api) scheduleOnOlderServer(ctx context.Context, req scheduleRequest) (done scheduleResult, err error) {
	old, err := a.currentSchedule(ctx, schedulePath(req.job, req.group)+"&payloads="+strconv.FormatBool(!req.hasPayload))
	var refused *apiError
	switch {
	case req.hasPayload && errors.As(err, &refused) && refused.Status == http.StatusForbidden:
		return a.replaceSchedule(ctx, req) // the report names the zone
	case err != nil:
		return done, err
	case old == nil:
		return a.createSchedule(ctx, req)
	case !req.hasPayload && old.PayloadHidden:
		return done, errors.New("not done: the schedule has a payload that you may not read, and this server would lose it; give it with --payload-file, or deploy the program with a newer chronoshttp")
	case !req.hasPayload:
		req.payload = append([]byte(old.Text), old.Binary...)
	}
	edited, err := bridge.EditedSchedule(old.Schedule, req.text)
	if err != nil {
		return done, fmt.Errorf("the schedule %w", err)
	}
	if err := edited.Err(); err != nil {
		return done, err
	}
	req.text = edited.String()
	done, err = a.replaceSchedule(ctx, req)
	done.Former = old.Schedule
	done.Dropped = bridge.DroppedOptions(old.Schedule, req.text)
	return done, err
}

func (a *api) createSchedule(ctx context.Context, req scheduleRequest) (scheduleResult, error) {
	done, err := a.replaceSchedule(ctx, req)
	done.Created = true
	return done, err
}

func (a *api) replaceSchedule(ctx context.Context, req scheduleRequest) (scheduleResult, error) {
	next, err := a.shared.Schedule(ctx, req.job, req.group, req.text, req.payload)
	s := chronos.Cron(req.text)
	inWords := s.HashKey(store.SeriesID(req.job, req.group)).Describe()
	return scheduleResult{Group: req.group, NextDue: next, Schedule: s.String(), InWords: inWords}, a.fromShared(err)
}

// currentSchedule reads the schedule at a path with all acknowledged changes. It returns nil if there is none.
func (a *api) currentSchedule(ctx context.Context, path string) (found *groupSchedule, err error) {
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
	if len(done.Dropped) > 0 {
		c.warn("Warning: the new schedule drops %s. To keep an option, repeat the command with it after a semicolon.", strings.Join(done.Dropped, "; "))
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
