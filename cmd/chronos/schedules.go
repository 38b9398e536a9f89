package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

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
			return c.printSchedules(cmd.Context(), a, args[0], group, limit)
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
	err := eachItem(items, func(g apijson.GroupSchedule) error {
		var asJob job
		asJob.State.NextDue = g.NextDue
		asJob.State.Paused = g.Paused
		if g.Last != nil {
			asJob.State.LastStatus = g.Last.Status
			asJob.State.LastEnd = g.Last.EndedAt
			if isAmong(g.Last.Status, unsuccessful) && !g.Last.Dismissed {
				asJob.State.Failures = 1
			}
		}
		t.add(cell{text: g.Group}, cell{text: g.InWords}, nextRunCell(asJob, status{}, plain), lastRunCell(asJob, yellow))
		return nil
	})
	return c.printTable(t, err, "no group of "+jobID+" has a schedule", more)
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
var groupScheduleReasons = map[chronos.Reason]string{
	"paused": "group or job was paused", "edit": "its schedule was changed", "deleted": "schedule or job was removed",
}
