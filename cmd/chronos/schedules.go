package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// groupSchedule is what the commands need of the schedule of a group.
type groupSchedule struct {
	Group         string    `json:"group"`
	InWords       string    `json:"schedule_in_words"`
	NextDue       time.Time `json:"next_due"`
	Paused        bool      `json:"paused"`
	Last          *run      `json:"last"`
	Text          string    `json:"payload"`
	Binary        []byte    `json:"payload_base64"`
	PayloadHidden bool      `json:"payload_hidden"`
}

func schedulePath(jobID, group string) string {
	return jobPath(jobID, ":schedule?group="+url.QueryEscape(group))
}

// schedulesCommand lists the schedules of a job's groups.
func (c *command) schedulesCommand() *cobra.Command {
	var group string
	var limit int
	cmd := &cobra.Command{
		Use: "schedules JOB", Short: "List the schedules of a job's groups",
		Example: `  chronos schedules digest
  chronos schedules digest --group customer/4711`,
		Args: needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkGroupFlag(cmd, group, args); err != nil {
				return err
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			return explainOlderServer(c.printSchedules(cmd.Context(), a, args[0], group, limit))
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "only that of this `GROUP`")
	limitFlag(cmd, &limit, 100)
	return cmd
}

func (c *command) printSchedules(ctx context.Context, a *api, jobID, group string, limit int) error {
	more := false
	items := a.list(ctx, jobPath(jobID, ":schedules"), url.Values{}, limit, &more)
	if group != "" {
		var one json.RawMessage
		err := a.get(ctx, schedulePath(jobID, group), &one)
		items = func(yield func(json.RawMessage, error) bool) { yield(one, err) }
	}
	if c.json {
		return c.printItems(items, &more)
	}
	t := c.table([]string{"SCHEDULE", "LAST RUN", "GROUP"}, "GROUP", "SCHEDULE", "NEXT", "LAST RUN")
	err := eachItem(items, func(g groupSchedule) error {
		var asJob job
		asJob.State.NextDue = g.NextDue
		asJob.State.Paused = g.Paused
		if g.Last != nil {
			asJob.State.LastStatus = g.Last.Status
			asJob.State.LastEnd = g.Last.EndedAt
		}
		t.add(cell{text: g.Group}, cell{text: g.InWords}, nextRunCell(asJob, status{}), lastRunCell(asJob))
		return nil
	})
	return c.printTable(t, err, "no group of "+jobID+" has a schedule", more)
}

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

// unscheduleCommand removes the schedule of a group. That never raises the feature level.
func (c *command) unscheduleCommand() *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use: "unschedule JOB --group GROUP", Short: "Remove the schedule of a group",
		Long: `Remove the schedule of a group with its payload, and cancel its due times that
have not started. To stop it only for a while, use "chronos pause --group".`,
		Example: `  chronos unschedule digest --group customer/4711`,
		Args:    needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := requireGroup(cmd, group, args[0]); err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			old, err := a.currentSchedule(cmd.Context(), schedulePath(args[0], group))
			if err != nil {
				return explainOlderServer(err)
			}
			if err := a.shared.Unschedule(cmd.Context(), args[0], group); err != nil {
				return a.fromShared(err)
			}
			switch {
			case c.json:
				return c.printJSON(map[string]any{"group": group, "removed": old != nil})
			case old == nil: // a mistyped name must not look like a removal
				return c.say("nothing was removed: group %s of %s has no schedule", strconv.Quote(group), args[0])
			}
			return c.say("the schedule of group %s of %s is removed", strconv.Quote(group), args[0])
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	return cmd
}

func requireGroup(cmd *cobra.Command, group, jobID string) error {
	if !cmd.Flags().Changed("group") {
		return usageError(cmd.Name() + " needs --group; it does not change the job's own schedule")
	}
	return checkGroupFlag(cmd, group, []string{jobID})
}

// groupSchedulesText counts the schedules of a job's groups.
func groupSchedulesText(j job) string { return plural(j.State.Schedules, "group schedule") }

// aboutGroupSchedules is aboutSchedule for a job whose groups have schedules.
func (e *explanation) aboutGroupSchedules() {
	j := e.job
	if j.State.Retiring {
		e.addBlocker("retiring", "declare it again", "No program declares the job any more. It stays for its %s, but nothing new starts.", groupSchedulesText(j))
		return
	}
	text := "It has " + groupSchedulesText(j) + "."
	if j.State.Exhausted {
		text += " Its own schedule has ended."
	}
	if occasions := occasionsOf(j); len(occasions) > 0 {
		text += fmt.Sprintf(" It also runs %s.", strings.Join(occasions, ", and "))
	}
	e.addFinding("group-schedules", "chronos schedules "+j.ID, "%s", text)
}

func (x run) isOfGroupSchedule() bool { return x.Origin == "schedule" && x.Group != "" }

// groupScheduleReasons has the reasons that mean something else for the schedule of a group than for that of a job.
var groupScheduleReasons = map[string]string{
	"paused": "group or job was paused", "edit": "its schedule was changed", "deleted": "schedule or job was removed",
}
