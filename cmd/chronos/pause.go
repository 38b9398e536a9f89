package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// pauseCommand stops the schedules of jobs.
func (c *command) pauseCommand() *cobra.Command {
	var until, note, group string
	var holdAll, allJobs bool
	cmd := &cobra.Command{
		Use: "pause JOB... | --all-jobs --group GROUP", Short: "Stop the schedule of a job, or one group",
		Long: `Stop the schedule of a job until somebody resumes it. Its items and retries
wait, and running attempts finish. To let you try a repair, a trigger without a
payload, a backfill and a single redrive may still start, for one attempt.

With --group, only that group stops, with its schedule, retries and later items.
That excludes --until and --hold-all. With --all-jobs, it stops in every job,
also in those in which it has no work yet, and in jobs that are added later.

The due times of MisfireAll and of fixed dates run when the job's pause ends.
The pause of a group skips them. --until shortens no pause of somebody else.`,
		Example: `  chronos pause nightly-report --note "the database moves"
  chronos pause nightly-report --until "2027-01-04 09:00"
  chronos pause bookings --group account/17 --note "disputed"
  chronos pause --all-jobs --group account/17 --note "fraud check"`,
		Args: needsJobOrAllJobs(&allJobs, needsSome("the ID of a job")), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkGroupFlag(cmd, group, args), notBoth(cmd, "group", "until"), notBoth(cmd, "group", "hold-all")); err != nil {
				return err
			}
			if allJobs {
				return c.pauseInAllJobs(cmd.Context(), group, note)
			}
			if group != "" {
				return c.changeGroup(cmd.Context(), args, group, ":pause-group", apijson.PauseGroup{Group: group, Note: note}, "is paused")
			}
			end, err := c.timeFlag("--until", until)
			if err != nil {
				return err
			}
			return c.changeJobs(cmd.Context(), args, ":pause", apijson.Note{Note: note, Until: end, HoldAll: holdAll})
		},
	}
	cmd.Flags().StringVar(&until, "until", "", "resume at this `TIME`, or after a duration such as 2h")
	cmd.Flags().BoolVar(&holdAll, "hold-all", false, "also hold runs by hand, backfills and single redrives")
	cmd.Flags().StringVar(&note, "note", "", "why; others see it")
	cmd.Flags().StringVar(&group, "group", "", "pause only this `GROUP`, even if it has no runs yet")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "with --group, in place of a job: pause it in every job")
	c.addRaiseLevel(cmd)
	return cmd
}

// changeJobs posts an action, such as ":pause", for each job, and prints the job's new state.
func (c *command) changeJobs(ctx context.Context, ids []string, action string, body any) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	for _, id := range ids {
		var response json.RawMessage
		if err := a.call(ctx, http.MethodPost, jobPath(id, action), body, &response); err != nil {
			return err
		}
		if c.json {
			if err := c.printJSON(response); err != nil {
				return err
			}
			continue
		}
		var j job
		if err := json.Unmarshal(response, &j); err != nil {
			return err
		}
		if err := c.say("%s", pauseText(c, j)); err != nil {
			return err
		}
		if pause, ok := body.(apijson.Note); ok && outlasts(j, pause.Until) {
			c.warn("%s has a longer pause, which goes on; see chronos why %[1]s", j.ID)
		}
		if err := c.reportSkipped(ctx, a, j.skippedIn("")); err != nil {
			return err
		}
	}
	return nil
}

// outlasts reports whether a job stays paused after the end that a request has named, which may be zero.
func outlasts(j job, until time.Time) bool {
	return !until.IsZero() && j.State.Paused && (j.State.PausedUntil.IsZero() || j.State.PausedUntil.After(until))
}

// pauseText says whether a job is paused, and when it runs next.
func pauseText(c *command, j job) string {
	s := j.State
	switch {
	case s.Paused:
		text := j.ID + " is paused"
		if !s.PausedUntil.IsZero() {
			text += " until " + c.formatTime(s.PausedUntil)
		}
		if s.HoldsAll {
			text += ", and holds all runs"
		}
		return text
	case s.PausedGroups > 0:
		return fmt.Sprintf("%s is not paused now, but has %s; see chronos paused-groups %[1]s", j.ID, plural(s.PausedGroups, "paused group"))
	case s.Schedules > 0:
		return fmt.Sprintf("%s is not paused now, and has %s; see chronos schedules %[1]s", j.ID, groupSchedulesText(j))
	case s.NextDue.IsZero():
		return j.ID + " is not paused now, and has no next due time"
	default:
		return fmt.Sprintf("%s is due next at %s", j.ID, c.formatTime(s.NextDue))
	}
}
