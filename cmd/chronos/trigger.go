package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/findings"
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
	var req chronosclient.TriggerRequest
	var at, payload string
	var wait bool
	cmd := &cobra.Command{
		Use: "trigger JOB", Short: "Run a job now",
		Long: "Run a job now, outside its schedule. With --group and without --payload-file,\nthe run gets the payload of that group's schedule.\n\nWith --wait, the exit code is 3 if the run does not succeed.",
		Example: `  chronos trigger nightly-report --wait
  chronos trigger nightly-report --at 22:30 --note "after the import"
  chronos trigger import --max-attempts 1 --attempt-timeout 2h
  chronos trigger import --payload-file customers.json --key customers-2027-01`,
		Args: needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if req.Unique && req.Group == "" {
				return usageError("--unique needs --group")
			}
			err := checkItemLimits(cmd, req)
			if err != nil {
				return err
			}
			if req.At, err = c.timeFlag("--at", at); err != nil {
				return err
			}
			if payload != "" {
				if req.Payload, err = c.readFile(payload); err != nil {
					return err
				}
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			defer a.close()
			if payload == "" && cmd.Flags().Changed("group") {
				c.warnOfMissingPayload(cmd.Context(), a, args[0], req.Group)
			}
			x, err := a.shared.Trigger(cmd.Context(), args[0], req)
			if err != nil {
				return a.fromShared(err)
			}
			if x.Duplicate {
				cause := "The key was in use"
				if req.Unique && x.Group == req.Group && !x.Final() {
					cause = "The group has an unfinished run"
				}
				c.warn("%s, so nothing was triggered. This is the earlier run.", cause)
				return c.followRun(cmd.Context(), a, runOf(x), wait, x.Job+" is "+string(x.Status))
			}
			return c.followRun(cmd.Context(), a, runOf(x), wait, x.Job+" was triggered")
		},
	}
	cmd.Flags().BoolVarP(&wait, "wait", "w", false, "wait until the run has ended")
	cmd.Flags().StringVar(&at, "at", "", "run it at this `TIME`, or in a duration such as 2h")
	cmd.Flags().StringVar(&req.Note, "note", "", "why; kept with the run")
	cmd.Flags().StringVar(&req.Key, "key", "", "a second call with the same `KEY` does not run it again")
	cmd.Flags().StringVar(&req.Group, "group", "", "what the run is about; the runs of a `GROUP` keep their order")
	cmd.Flags().BoolVar(&req.Unique, "unique", false, "do nothing while the group has an unfinished run")
	cmd.Flags().StringVar(&payload, "payload-file", "", "`FILE` with a payload for this run; - is standard input")
	cmd.Flags().IntVar(&req.MaxAttempts, "max-attempts", 0, "give this run at most `N` attempts instead of the job's; 1 means no retry")
	cmd.Flags().DurationVar(&req.Timeout, "attempt-timeout", 0, "stop each attempt of this run after this `DURATION` instead of the job's timeout")
	c.addRaiseLevel(cmd)
	return cmd
}

// checkItemLimits refuses a limit of zero. The server would apply the job's limit, but the user may mean none.
func checkItemLimits(cmd *cobra.Command, req chronosclient.TriggerRequest) error {
	switch {
	case cmd.Flags().Changed("max-attempts") && req.MaxAttempts < 1:
		return usageError("--max-attempts counts the first attempt, so give 1 or more; without the flag, the job's limit applies")
	case cmd.Flags().Changed("attempt-timeout") && req.Timeout <= 0:
		return usageError("--attempt-timeout needs a duration such as 90s; without the flag, the job's timeout applies")
	}
	return nil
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

// waitForEnd waits until a run has ended, and returns it.
func (c *command) waitForEnd(ctx context.Context, a *api, x run) (run, error) {
	if x.Final {
		return x, nil
	}
	ctx, stop := context.WithCancel(ctx)
	var explaining sync.WaitGroup
	explaining.Go(func() { c.explainWait(ctx, a, x.ID) })
	ended, err := a.shared.Wait(ctx, x.ID)
	stop()
	explaining.Wait()
	return runOf(ended), a.fromShared(err)
}

// explainWait tells the user after a few seconds what a run waits for, and again whenever that changes, until ctx ends.
func (c *command) explainWait(ctx context.Context, a *api, id string) {
	reportedState := ""
	for pause := silentWait; ; pause = time.Second {
		if sleep.For(ctx, pause) != nil {
			return
		}
		var x run
		err := a.get(ctx, "/executions/"+escaped(id), &x) // the wait itself reports a lost connection
		state := fmt.Sprint(x.Status, x.Waiting, x.Missing, x.Attempt)
		if err == nil && state != reportedState {
			reportedState = state
			c.sayWaiting(ctx, a, x)
		}
	}
}

// followRun reports on a run that the user has just requested; with wait, it first waits for the
// end. It prints the outcome, or unfinishedText if the run is still under way. If the run ended
// without success, the returned error sets exit code 3.
func (c *command) followRun(ctx context.Context, a *api, x run, wait bool, unfinishedText string) (err error) {
	hadExpired := x.Expired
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
		if hadExpired { // the server stops saying so once the run is redriven
			whole["expired"] = true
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
		return // it is only a hint, and the wait reports a lost connection
	}
	e := &explanation{command: c, job: j, isOfOneRun: true}
	verdict, _ := a.verdictOn(ctx, j, s) // the rest helps without it
	e.keepVerdict(verdict, func(f finding) bool { return s.isHinderedBy(f) || f.Code == string(findings.Trouble) })
	e.aboutScheduler(s)
	_ = e.aboutUnfinished(ctx, a, x) // its finding is there even without the count of the children
	for _, f := range forPerson(slices.Concat(e.verdict, e.findings), false) {
		if f.Do != "" {
			f.Text += " To do: " + f.Do + "."
		}
		c.warn("%s", f.Text)
		for _, line := range f.Output {
			c.warn("  %s", line)
		}
	}
}

// reportRun prints the outcome of a run that has ended (Final), with the last lines of its log and
// output unless it succeeded. For a run that starts later, it prints when. For any other run, it
// prints unfinishedText.
func (c *command) reportRun(x run, unfinishedText string) error {
	text := outcomeText(x)
	switch {
	case x.isInWait():
		text = x.Job + " " + sleepText(x)
	case !x.Final && x.ReadyAt.After(time.Now().Add(time.Second)):
		text = x.Job + " is " + dueText(x.ReadyAt)
	case x.Waiting == "paused" || (x.Status == "pending" && x.Missing != ""):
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
	text := x.Job + " " + string(x.Status)
	if attemptDuration(x) != "" {
		text += " after " + attemptDuration(x)
	}
	if why := reasonOf(x); x.Final && x.Status != "succeeded" && why != "" {
		text += ": " + why
	}
	return text
}
