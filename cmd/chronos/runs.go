package main

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
)

// runsCommand lists runs: the records of the history.
func (c *command) runsCommand() *cobra.Command {
	var selected selection
	var failed, verbose bool
	var node string
	var limit int
	cmd := &cobra.Command{
		Use: "runs [JOB]", Short: "List runs, newest first",
		Long: `List the runs of one job, or of all, with the newest due time first.

There is a line for every due time, also if nothing ran: skipped, missed or
dropped. A delayed item shows its time, and has its place in the list
by when it was made. Times are in this machine's zone; TZ=UTC changes that.`,
		Example: `  chronos runs
  chronos runs nightly-report --failed --verbose
  chronos runs reminders --group order/17
  chronos runs --awaited-by import:0d5c2e6f0b1f8000-7k2m --failed
  chronos runs --payload-part ada@example.com
  chronos runs --status missed --status skipped -n 50`,
		Args: mayHave("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			query, err := selected.query(c, args)
			if err != nil {
				return err
			}
			if err := notBoth(cmd, "failed", "never-ran"); err != nil {
				return err
			}
			if failed {
				query["status"] = append(query["status"], unsuccessful...)
			}
			if node != "" {
				query.Set("node", node)
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			return c.printRuns(cmd.Context(), a, query, limit, verbose, emptyListText("no run", cmd, args))
		},
	}
	selected.addTo(cmd, allStatuses, "only runs with this `STATUS`, such as running; can be repeated")
	cmd.Flags().BoolVar(&failed, "failed", false, "only runs that failed, timed out or were lost")
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "also show the ID of each run, and the end of its log and output")
	cmd.Flags().StringVar(&node, "node", "", "only runs on this node")
	limitFlag(cmd, &limit, 20)
	return cmd
}

// printRuns prints up to limit runs of a query, and says what the list may lack.
func (c *command) printRuns(ctx context.Context, a *api, query url.Values, limit int, verbose bool, emptyText string) (err error) {
	c.suggestErrorPart(ctx, a, query)
	truncated := false
	var gaps listGaps
	items := a.listWithGaps(ctx, "/executions", query, limit, &truncated, &gaps)
	if verbose {
		items = a.withDetails(ctx, items)
	}
	n := 0
	items = counted(items, &n)
	if c.json {
		err = c.printItemsWithGaps(items, &truncated, &gaps)
	} else {
		t, readErr := c.runsTable(items, query.Has("job"), verbose, a.programStopped)
		err = c.printTable(t, readErr, emptyText, truncated)
	}
	if err != nil {
		return err
	}
	c.explainPayloadSearch(query, n == 0, gaps.PayloadsHidden)
	if !c.json && !truncated {
		c.warnOfPruned(gaps, n == 0)
	}
	return nil
}

// counted passes items on, and counts them in *n.
func counted(items iter.Seq2[json.RawMessage, error], n *int) iter.Seq2[json.RawMessage, error] {
	return func(yield func(json.RawMessage, error) bool) {
		for item, err := range items {
			*n++
			if !yield(item, err) {
				return
			}
		}
	}
}

// runsTable makes a table with a row for each run; oneJob omits the column JOB, and verbose adds IDs
// and logs. GROUP and KEY are there if a run has one. If the scheduler's program is not running
// (programStopped), runs that were under way show as "interrupted". After an error, the table has the
// runs read so far.
func (c *command) runsTable(items iter.Seq2[json.RawMessage, error], oneJob, verbose, programStopped bool) (*table, error) {
	t := c.table([]string{"WHY", "KEY", "JOB", "GROUP"}, "DUE", "JOB", "GROUP", "KEY", "STATUS", "TOOK", "WHY")
	used := map[string]bool{"JOB": !oneJob}
	err := eachItem(items, func(x run) error {
		if programStopped && wasInterrupted(x) {
			x.Status = "interrupted"
			x.Waiting = ""
			x.Missing = ""
		}
		if strings.HasPrefix(x.Key, chronos.TemporaryKeyPrefix) { // such a key is random, and would take the room of the error
			x.Key = ""
		}
		used["GROUP"] = used["GROUP"] || x.Group != ""
		used["KEY"] = used["KEY"] || x.Key != ""
		t.add(cell{text: c.formatTime(cmp.Or(x.At, x.Due))}, cell{text: x.Job}, cell{text: x.Group}, cell{text: x.Key},
			cell{string(x.Status), toneOf(x.Status)}, cell{text: attemptDuration(x)}, cell{text: reasonOf(x)})
		if verbose {
			below := []string{escapeUnprintable(x.ID)}
			if x.Waiting == "children" {
				below = append(below, escapeUnprintable("its children: "+childrenCommand(x)))
			}
			t.addBelow(append(below, x.lastLines()...))
		}
		return nil
	})
	for _, title := range []string{"JOB", "GROUP", "KEY"} {
		if !used[title] {
			t.remove(title)
		}
	}
	return t, err
}
