package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// finding is one sentence of an answer to "why does it not run?".
type finding struct {
	Code string `json:"code"` // for programs
	Text string `json:"text"`
	Do   string `json:"do,omitempty"` // what helps; a command is at its end

	Execution string   `json:"execution,omitempty"` // the run that it is about, if that failed
	Output    []string `json:"output,omitempty"`    // the end of what that run logged and wrote
}

// whyCommand explains what a job does.
func (c *command) whyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "why JOB", Short: "Say why a job does not run, or fails",
		Example: `  chronos why nightly-report
  chronos why nightly-report --dir /var/lib/billing/chronos`,
		Args: needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			found, err := c.explain(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(struct {
					Job      string    `json:"job"`
					Findings []finding `json:"findings"`
				}{args[0], found})
			}
			for _, f := range found {
				if err := c.paragraph(f.Text, ""); err != nil {
					return err
				}
				if err := c.printBelow(f.Output); err != nil {
					return err
				}
				if err := c.printAdvice(f.Do); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// explain reads what the scheduler knows about a job, and says what follows from it.
func (c *command) explain(ctx context.Context, a *api, id string) ([]finding, error) {
	var s status
	if err := a.get(ctx, "/cluster", &s); err != nil {
		return nil, err
	}
	var j job
	if err := a.get(ctx, jobPath(id, ""), &j); err != nil {
		return nil, err
	}
	newest, err := a.runs(ctx, url.Values{"job": {id}}, 1)
	if err != nil {
		return nil, err
	}
	unfinished, err := a.runs(ctx, url.Values{"job": {id}, "status": {"running", "pending"}}, 3)
	if err != nil {
		return nil, err
	}
	failed, err := a.unresolvedFailures(ctx, id, s.keepsPayloads())
	if err != nil {
		return nil, err
	}
	e := &explanation{c: c, job: j, stopped: a.stopped}
	e.aboutScheduler(s)
	e.aboutSchedule()
	for _, x := range unfinished {
		e.aboutUnfinished(x)
	}
	if len(unfinished) == 0 {
		e.aboutHandler(s)
	}
	e.aboutLast(newest)
	if len(failed) > 0 {
		var x run
		if err := a.get(ctx, "/executions/"+escaped(failed[0].ID), &x); err != nil {
			return nil, err
		}
		e.aboutFailure(x, s.keepsPayloads())
		e.aboutEarlierFailures(failed[1:])
	}
	e.aboutNext(len(unfinished) > 0 || len(failed) > 0)
	return e.found, nil
}

// runs returns the newest runs that a query selects.
func (a *api) runs(ctx context.Context, query url.Values, limit int) (out []run, err error) {
	more := false
	err = eachItem(a.list(ctx, "/executions", query, limit, &more), func(x run) error {
		out = append(out, x)
		return nil
	})
	return out, err
}

// explanation collects what is found out about a job.
type explanation struct {
	c       *command
	job     job
	stopped bool // no program is running
	blocked bool // something keeps the job from running
	found   []finding
}

func (e *explanation) add(code, do, format string, args ...any) {
	e.found = append(e.found, finding{Code: code, Text: fmt.Sprintf(format, args...), Do: do})
}

// block adds what keeps the job from running.
func (e *explanation) block(code, do, format string, args ...any) {
	e.blocked = true
	e.add(code, do, format, args...)
}

// aboutScheduler says what keeps all jobs from running.
func (e *explanation) aboutScheduler(s status) {
	runs := s.Running
	for _, m := range s.Members {
		runs = runs || m.Capacity > 0 && !m.Expired && !m.Removed
	}
	switch {
	case e.stopped:
		e.block("stopped", "start the program", "No program is running with this directory, so no job runs.")
	case s.Error != "":
		e.block("scheduler-error", "fix the cause, and restart the program", "The scheduler has stopped: %s", s.Error)
	case s.Clustered && s.Leader == "":
		e.block("no-leader", "start the missing nodes", "The cluster has no leader, because a majority of its nodes cannot be reached.")
	case !runs:
		e.block("not-running", "look for the error that Run returned", "The program is up, but runs no jobs: it has not called Run, or Run has ended.")
	}
	if s.DiskFull {
		e.block("disk-full", "free space; jobs continue by themselves", "The disk is full, so no job starts.")
	}
	if why := s.Trouble[e.job.ID]; why != "" {
		e.block("trouble", "", "The job cannot be scheduled: %s", why)
	}
}

// aboutSchedule says what keeps the job from becoming due.
func (e *explanation) aboutSchedule() {
	j, s := e.job, e.job.State
	switch f := j.Definition.Follow; {
	case s.Retiring:
		e.block("retiring", "declare it again to keep it", "No program declares the job any more. It is removed when its runs have ended.")
	case s.Exhausted:
		e.block("exhausted", "", "Its schedule has ended: it has no further due time.")
	case j.Definition.Schedule == "" && f != nil:
		e.add("follows", "", "It has no schedule of its own: it runs %s.", scheduleOf(j))
	case j.Definition.Schedule == "":
		e.add("no-schedule", "chronos trigger "+j.ID, "It has no schedule: it runs only when it is triggered.")
	}
	if !s.Paused {
		return
	}
	text := "It is paused since " + e.c.clock(s.PausedAt)
	if s.PausedBy != "" {
		text += " by " + s.PausedBy
	}
	if s.PauseNote != "" {
		text += ": " + s.PauseNote
	}
	if !s.PausedUntil.IsZero() {
		text += ". It resumes at " + e.c.clock(s.PausedUntil)
	}
	e.block("paused", "chronos resume "+j.ID, "%s", sentence(text))
}

// aboutUnfinished says what an unfinished run does.
func (e *explanation) aboutUnfinished(x run) {
	which := "The run of " + e.c.clock(x.Due)
	switch {
	case x.Status == "running":
		text := which + " has been running for " + took(x)
		if x.Attempt > 1 {
			text += fmt.Sprintf(", in attempt %d", x.Attempt)
		}
		e.add("running", "", "%s on node %s.", text, x.Node)
	case x.Missing != "":
		e.block("nobody", "start a program that has it", "%s waits: no running node has %s.", which, x.Missing)
	case x.Waiting == "room" && !e.stopped:
		e.block("capacity", "wait, or raise Options.Concurrency", "%s waits until a node has capacity.", which)
	case x.Waiting == "key":
		e.block("concurrency-key", "wait, or raise the limit or rate of the key",
			"%s waits for others with the concurrency key %q.", which, e.job.Definition.Concurrency.Key)
	case x.Waiting == "overlap":
		e.block("overlap", "", "%s waits until the one before it has ended.", which)
	case e.stopped && wasInterrupted(x):
		e.add("interrupted", "", "%s was interrupted in attempt %d. It starts again with the program.", which, x.Attempt)
	case x.Attempt > 0:
		e.add("retry", "", "%s failed in attempt %d, and is repeated %s: %s", which, x.Attempt, fromNow(x.ReadyAt), sentence(firstLine(x.Error)))
	case x.ReadyAt.After(time.Now()):
		e.add("later", "", "%s starts %s.", which, fromNow(x.ReadyAt))
	default:
		e.add("due", "", "%s is due.", which)
	}
}

// neverRan says for each reason why nothing ran at a due time.
var neverRan = map[string]string{
	"overlap": "an earlier run had not ended", "paused": "the job was paused", "deadline": "it could not start within start_deadline",
	"window": "the program was down for longer than catch_up_window", "catch_up": "no program was running then, and the misfire policy chose another due time",
	"catch_up_max": "more due times were missed than catch_up_max", "buffer": "too many runs were waiting", "edit": "the job was changed",
	"node": "no node could run it", "restore": "a backup was restored", "request": "somebody skipped it", "zone": "new time-zone data moved it",
	"deleted": "the job was deleted",
}

// aboutHandler says that no node could run the job, before it is due.
func (e *explanation) aboutHandler(s status) {
	if name := e.job.Definition.Handler; !e.blocked && name != "" && !s.has(name) {
		e.block("nobody", "start a program that has it", "No running node has handler %q.", name)
	}
}

// has reports whether a running node has a handler.
func (s status) has(handler string) bool {
	has := s.Running && slices.Contains(s.Handlers, handler)
	for _, m := range s.Members {
		has = has || m.Capacity > 0 && !m.Expired && !m.Removed && slices.Contains(m.Handlers, handler)
	}
	return has
}

// aboutLast says why nothing ran at the newest due time.
func (e *explanation) aboutLast(newest []run) {
	if len(newest) == 0 {
		return
	}
	x := newest[0]
	if x.Status == "skipped" || x.Status == "missed" || x.Status == "dropped" {
		why := neverRan[x.Reason]
		if why == "" {
			why = x.Reason
		}
		e.add(x.Status, "", "Nothing ran at %s, because %s.", e.c.clock(x.Due), why)
	}
}

// aboutFailure says why a run failed, and how to run it again. A trigger of the job would not do:
// it lacks the payload and the due time of the run.
func (e *explanation) aboutFailure(x run, keepsPayloads bool) {
	text := fmt.Sprintf("The run of %s %s", e.c.clock(x.Due), strings.ReplaceAll(strings.ReplaceAll(x.Status, "lost", "was lost"), "_", " "))
	if n := e.job.State.Failures; n > 1 {
		text += fmt.Sprintf(", %d in a row", n)
	}
	if x.Error != "" {
		text += ": " + firstLine(x.Error)
	}
	do := "fix the cause, then: chronos redrive " + e.job.ID + " --wait"
	switch {
	case e.stopped:
		do = ""
	case x.HasPayload && !keepsPayloads:
		do = "fix the cause, then run it with the same payload: chronos trigger " + e.job.ID + " --wait --payload-file FILE"
	}
	e.add("failed", do, "%s", sentence(text))
	last := &e.found[len(e.found)-1]
	last.Execution, last.Output = x.ID, x.lastLines()
}

// aboutEarlierFailures says how many of the other failed runs had a payload of their own.
func (e *explanation) aboutEarlierFailures(others []run) {
	payloads := 0
	for _, o := range others {
		if o.HasPayload {
			payloads++
		}
	}
	if payloads > 0 {
		e.add("failed-before", "chronos runs "+e.job.ID+" --failed --verbose", "%s with a payload of its own failed before, and did not run again.", plural(payloads, "trigger"))
	}
}

// aboutNext says when the job runs next. busy means that it has unfinished or failed runs.
func (e *explanation) aboutNext(busy bool) {
	s := e.job.State
	switch {
	case s.NextDue.IsZero() || s.Paused:
		return
	case !s.SkipDue.IsZero():
		e.add("skip", "", "Somebody asked to skip the run of %s.", e.c.clock(s.SkipDue))
	case e.stopped && s.NextDue.Before(time.Now()):
		e.add("next", "", "It was due at %s. When the program starts, its misfire policy decides whether it runs late.", e.c.clock(s.NextDue))
		return
	}
	text := "It"
	if !e.blocked && !busy {
		text = "Nothing keeps it from running: it"
	}
	e.add("next", "", "%s is due next at %s, %s.", text, e.c.clock(s.NextDue), fromNow(s.NextDue))
}

// sentence ends a text with a period.
func sentence(s string) string {
	if s = strings.TrimSpace(s); s == "" || strings.HasSuffix(s, ".") {
		return s
	}
	return s + "."
}
