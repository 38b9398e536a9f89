package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// completionTimeout limits how long the shell waits for the IDs of jobs.
const completionTimeout = 2 * time.Second

func contextWithin(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if ctx == nil { // cobra has none when it completes
		ctx = context.Background()
	}
	return context.WithTimeout(ctx, d)
}

// triggerCommand runs a job outside its schedule.
func (c *command) triggerCommand() *cobra.Command {
	var at, note, key, group, payload string
	var wait bool
	cmd := &cobra.Command{
		Use: "trigger JOB", Short: "Run a job now",
		Long: "Run a job now, outside its schedule.\n\nWith --wait, the exit code is 3 if the run does not succeed.",
		Example: `  chronos trigger nightly-report --wait
  chronos trigger nightly-report --at 22:30 --note "after the import"
  chronos trigger import --payload-file customers.json --key customers-2027-01`,
		Args: needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := map[string]any{}
			if note != "" {
				body["note"] = note
			}
			if group != "" {
				body["group"] = group
			}
			when, err := c.timeFlag("--at", at)
			if err != nil {
				return err
			}
			if !when.IsZero() {
				body["at"] = when
			}
			if payload != "" {
				b, err := c.readFile(payload)
				if err != nil {
					return err
				}
				if utf8.Valid(b) {
					body["payload"] = string(b)
				} else {
					body["payload_base64"] = b
				}
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			defer a.close()
			header := http.Header{}
			if key != "" {
				header.Set("Idempotency-Key", key)
			}
			var x run
			if err := a.call(cmd.Context(), http.MethodPost, jobPath(args[0], ":trigger"), body, &x, header); err != nil {
				return err
			}
			if x.Duplicate {
				c.warn("The key was in use, so nothing was triggered. This is the earlier run.")
				return c.followRun(cmd.Context(), a, x, wait, x.Job+" is "+x.Status)
			}
			return c.followRun(cmd.Context(), a, x, wait, x.Job+" was triggered")
		},
	}
	cmd.Flags().BoolVarP(&wait, "wait", "w", false, "wait until the run has ended")
	cmd.Flags().StringVar(&at, "at", "", "run it at this `TIME`, or in a duration such as 2h")
	cmd.Flags().StringVar(&note, "note", "", "why; kept with the run")
	cmd.Flags().StringVar(&key, "key", "", "a second call with the same `KEY` does not run it again")
	cmd.Flags().StringVar(&group, "group", "", "what the run is about; the runs of a `GROUP` keep their order")
	cmd.Flags().StringVar(&payload, "payload-file", "", "`FILE` with a payload for this run; - is standard input")
	return cmd
}

// readFile reads a file that an argument names. "-" is standard input.
func (c *command) readFile(name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(c.in)
	}
	return os.ReadFile(name)
}

// silentWait is how long a command waits for a run before it says what the run waits for.
const silentWait = 3 * time.Second

// waitForEnd polls a run, with backoff, until it has ended, and returns it. If that takes more than
// a few seconds, it tells the user what the run waits for, and again whenever that changes.
func (c *command) waitForEnd(ctx context.Context, a *api, x run) (run, error) {
	start, reportedState := time.Now(), ""
	for pause := 50 * time.Millisecond; !x.Final; pause = min(2*pause, time.Second) {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return x, ctx.Err()
		}
		var latest run // decoding into x would keep old values of fields that the answer omits
		if err := a.get(ctx, "/executions/"+escaped(x.ID), &latest); err != nil {
			return x, err
		}
		x = latest
		if state := fmt.Sprint(x.Status, x.Waiting, x.Missing, x.Attempt); time.Since(start) >= silentWait && state != reportedState {
			reportedState = state
			c.sayWaiting(ctx, a, x)
		}
	}
	return x, nil
}

// followRun reports on a run that the user has just requested; with wait, it first waits for the
// end. It prints the outcome, or unfinishedText if the run is still under way. If the run ended
// without success, the returned error sets exit code 3.
func (c *command) followRun(ctx context.Context, a *api, x run, wait bool, unfinishedText string) (err error) {
	if wait {
		if x, err = c.waitForEnd(ctx, a, x); err != nil {
			return err
		}
	}
	if c.json {
		var whole map[string]any // fetched again, because x has only some of the fields
		if err := a.get(ctx, "/executions/"+escaped(x.ID), &whole); err != nil {
			return err
		}
		if err := c.printJSON(whole); err != nil {
			return err
		}
	} else if err := c.reportRun(x, unfinishedText); err != nil {
		return err
	}
	if x.Final && x.Status != "succeeded" {
		return badResult("") // no message, because the outcome is already printed
	}
	return nil
}

// sayWaiting prints on standard error what keeps a run from starting, with the findings and advice
// of "chronos why". It prints nothing if the run is running or has ended, or if a request fails.
func (c *command) sayWaiting(ctx context.Context, a *api, x run) {
	var s status
	var j job
	if x.Final || x.Status == "running" || a.get(ctx, "/cluster", &s) != nil || a.get(ctx, jobPath(x.Job, ""), &j) != nil {
		return // it is only a hint, and the next poll reports a lost connection
	}
	e := &explanation{command: c, job: j}
	e.aboutScheduler(s)
	e.aboutUnfinished(x)
	for _, f := range e.findings {
		if f.Do != "" {
			f.Text += " To do: " + f.Do + "."
		}
		c.warn("%s", f.Text)
	}
}

// reportRun prints the outcome of a run that has ended (Final), with the last lines of its log and
// output unless it succeeded. For a run that starts later, it prints when. For any other run, it
// prints unfinishedText.
func (c *command) reportRun(x run, unfinishedText string) error {
	text := outcomeText(x)
	switch {
	case !x.Final && x.ReadyAt.After(time.Now().Add(time.Second)):
		text = x.Job + " is " + dueText(x.ReadyAt)
	case x.Waiting == "paused" || x.Status == "pending" && x.Missing != "":
		text = x.Job + " does not start yet: " + pendingText(x)
	case !x.Final:
		text = unfinishedText
	}
	if err := c.say("%s", text); err != nil || !x.Final || x.Status == "succeeded" {
		return err
	}
	return c.printBelow(x.lastLines())
}

// outcomeText says how a run has ended.
func outcomeText(x run) string {
	text := x.Job + " " + x.Status
	if attemptDuration(x) != "" {
		text += " after " + attemptDuration(x)
	}
	if why := reasonOf(x); x.Final && x.Status != "succeeded" && why != "" {
		text += ": " + why
	}
	return text
}
