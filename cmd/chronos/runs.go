package main

import (
	"encoding/json"
	"iter"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// unsuccessful are the statuses of runs that were started and did not succeed.
var unsuccessful = []string{"failed", "timed_out", "lost"}

// runsCommand lists runs: the records of the history.
func (c *command) runsCommand() *cobra.Command {
	var statuses []string
	var failed, verbose bool
	var node string
	var limit int
	cmd := &cobra.Command{
		Use: "runs [JOB]", Short: "List runs, newest first",
		Long: `List the runs of one job, or of all, with the newest due time first.

There is a line for every due time, also if nothing ran: skipped, missed or
dropped. Times are in this machine's zone; TZ=UTC changes that.`,
		Example: `  chronos runs
  chronos runs nightly-report --failed --verbose
  chronos runs --status missed --status skipped -n 50`,
		Args: mayHave("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{"status": statuses}
			if failed {
				query["status"] = append(statuses, unsuccessful...)
			}
			if node != "" {
				query.Set("node", node)
			}
			oneJob := len(args) == 1
			if oneJob {
				query.Set("job", args[0])
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			truncated := false
			items := a.list(cmd.Context(), "/executions", query, limit, &truncated)
			if verbose {
				items = a.withDetails(cmd.Context(), items)
			}
			if c.json {
				return c.printItems(items, &truncated)
			}
			t, err := c.runsTable(items, oneJob, verbose, a.programStopped)
			return c.printTable(t, err, emptyListText("no run", cmd, args), truncated)
		},
	}
	cmd.Flags().StringArrayVar(&statuses, "status", nil, "only runs with this `STATUS`, such as running; can be repeated")
	cmd.Flags().BoolVar(&failed, "failed", false, "only runs that failed, timed out or were lost")
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "also show the ID of each run, and the end of its log and output")
	cmd.Flags().StringVar(&node, "node", "", "only runs on this node")
	limitFlag(cmd, &limit, 20)
	_ = cmd.RegisterFlagCompletionFunc("status", cobra.FixedCompletions(
		[]string{"pending", "running", "succeeded", "failed", "canceled", "terminated", "timed_out", "lost", "skipped", "missed", "dropped"},
		cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// runsTable makes a table with a row for each run; oneJob omits the column JOB, and verbose adds IDs
// and logs. If the scheduler's program is not running (programStopped), runs that were under way show
// as "interrupted". After an error, the table has the runs read so far.
func (c *command) runsTable(items iter.Seq2[json.RawMessage, error], oneJob, verbose, programStopped bool) (*table, error) {
	t := c.table([]string{"WHY", "JOB"}, "DUE", "JOB", "STATUS", "TOOK", "WHY")
	if oneJob {
		t = c.table([]string{"WHY"}, "DUE", "STATUS", "TOOK", "WHY")
	}
	err := eachItem(items, func(x run) error {
		if programStopped && wasInterrupted(x) {
			x.Status, x.Waiting, x.Missing = "interrupted", "", ""
		}
		row := []cell{{text: c.formatTime(x.Due)}, {text: x.Job}, {x.Status, toneOf(x.Status)}, {text: attemptDuration(x)}, {text: reasonOf(x)}}
		if oneJob {
			row = slices.Delete(row, 1, 2) // the column JOB
		}
		t.add(row...)
		if verbose {
			t.addBelow(append([]string{x.ID}, x.lastLines()...))
		}
		return nil
	})
	return t, err
}

// wasInterrupted reports whether a run was running when its program stopped, if no program runs now.
func wasInterrupted(x run) bool { return !x.Final && x.Attempt > 0 && x.Error == "" }

// attemptDuration formats how long the newest attempt of a run took, or has been running. It returns
// "" if that is not known. Earlier attempts do not count, because a user may repeat a failed run
// days later.
func attemptDuration(x run) string {
	if x.Status == "running" {
		return shortDuration(time.Since(x.ReadyAt)) // ReadyAt is when the attempt was allowed to start
	}
	last := len(x.Attempts) - 1
	if last < 0 || x.Attempts[last].Started.IsZero() || x.Attempts[last].Ended.IsZero() {
		return ""
	}
	return shortDuration(x.Attempts[last].Ended.Sub(x.Attempts[last].Started))
}

// reasonOf says in a few words why a run has its status: its error, what it waits for, or the reason
// that the scheduler gives. Failing that, it says what started a run outside the schedule, such as
// "trigger".
func reasonOf(x run) string {
	switch {
	case x.Error != "" && x.Status != "succeeded":
		return firstLine(x.Error)
	case x.Missing != "": // what the run needs, such as `handler "report"`
		return "no node has " + x.Missing
	case x.Waiting != "":
		return "waits for " + waitsFor[x.Waiting]
	case shortReasons[x.Reason] != "":
		return shortReasons[x.Reason]
	case x.Reason != "":
		return strings.ReplaceAll(x.Reason, "_", " ")
	case x.Origin != "schedule":
		return x.Origin
	}
	return ""
}

// shortReasons has a few words for the reasons of the API. "chronos why" has a sentence.
var shortReasons = map[string]string{
	"overlap": "still running", "paused": "job was paused", "deadline": "could not start in time", "window": "missed too long ago",
	"catch_up": "another missed run ran", "catch_up_max": "too many were missed", "buffer": "too many were waiting", "edit": "job was changed",
	"node": "no node for it", "restore": "backup was restored", "request": "somebody asked", "zone": "time zone has changed",
	"deleted": "job was deleted", "max_lost": "too many attempts lost", "depth": "too many jobs in a row", "replaced": "a newer trigger replaced it",
}

var waitsFor = map[string]string{"room": "capacity", "instant": "its time", "overlap": "an earlier run", "paused": "the end of the pause", "key": "a slot of its concurrency key"}

func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return strings.TrimSpace(line)
}
