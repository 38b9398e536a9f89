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

// explain answers "chronos why". It fetches the status of the scheduler, the job and its recent
// runs, and returns findings: sentences that say why the job runs, waits or fails.
func (c *command) explain(ctx context.Context, a *api, id string) ([]finding, error) {
	var cluster status
	if err := a.get(ctx, "/cluster", &cluster); err != nil {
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
	const maxUnfinishedShown = 3
	unfinished, err := a.runs(ctx, url.Values{"job": {id}, "status": {"running", "pending"}}, maxUnfinishedShown)
	if err != nil {
		return nil, err
	}
	failed, err := a.unresolvedFailures(ctx, id, cluster.keepsPayloads())
	if err != nil {
		return nil, err
	}
	e := &explanation{command: c, job: j, programStopped: a.programStopped}
	e.aboutScheduler(cluster)
	e.aboutSchedule()
	for _, execution := range unfinished {
		e.aboutUnfinished(execution)
	}
	if len(unfinished) == 0 { // otherwise a waiting run reports a missing handler
		e.aboutHandler(cluster)
	}
	e.aboutLast(newest)
	if len(failed) > 0 {
		var execution run // fetched again, because lists omit logs and output
		if err := a.get(ctx, "/executions/"+escaped(failed[0].ID), &execution); err != nil {
			return nil, err
		}
		e.aboutFailure(execution, cluster.keepsPayloads())
		e.aboutEarlierFailures(failed[1:])
	}
	e.aboutNext(len(unfinished) > 0 || len(failed) > 0)
	return e.findings, nil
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
	command        *command
	job            job
	programStopped bool // no program is running
	blocked        bool // something keeps the job from running
	findings       []finding
}

// noAdvice is the advice of a finding that asks nothing of the user.
const noAdvice = ""

// addFinding appends a finding: a code for programs, advice for the user (or noAdvice), and a
// sentence.
func (e *explanation) addFinding(code, advice, format string, args ...any) {
	e.findings = append(e.findings, finding{Code: code, Text: fmt.Sprintf(format, args...), Do: advice})
}

// addBlocker adds a finding about something that keeps the job from running.
func (e *explanation) addBlocker(code, advice, format string, args ...any) {
	e.blocked = true
	e.addFinding(code, advice, format, args...)
}

// aboutScheduler adds findings about problems of the scheduler that keep the job from running, such
// as a stopped program, a missing leader or a full disk.
func (e *explanation) aboutScheduler(s status) {
	anyNodeRunsJobs := s.Running
	for _, member := range s.Members {
		anyNodeRunsJobs = anyNodeRunsJobs || member.Capacity > 0 && !member.Expired && !member.Removed
	}
	switch {
	case e.programStopped:
		e.addBlocker("stopped", "start the program", "No program is running with this directory, so no job runs.")
	case s.Error != "":
		e.addBlocker("scheduler-error", "fix the cause, and restart the program", "The scheduler has stopped: %s", s.Error)
	case s.Clustered && s.Leader == "":
		e.addBlocker("no-leader", "start the missing nodes", "The cluster has no leader, because a majority of its nodes cannot be reached.")
	case !anyNodeRunsJobs:
		e.addBlocker("not-running", "look for the error that Run returned", "The program is up, but runs no jobs: it has not called Run, or Run has ended.")
	}
	if s.DiskFull {
		e.addBlocker("disk-full", "free space; jobs continue by themselves", "The disk is full, so no job starts.")
	}
	if why := s.Trouble[e.job.ID]; why != "" { // Trouble lists the jobs that cannot be scheduled
		e.addBlocker("trouble", noAdvice, "The job cannot be scheduled: %s", why)
	}
}

// aboutSchedule adds findings for "chronos why" if the job does not become due. It may be paused or
// being removed, or its schedule has ended, or it has none.
func (e *explanation) aboutSchedule() {
	j, state := e.job, e.job.State
	switch follows := j.Definition.Follow; {
	case state.Retiring:
		e.addBlocker("retiring", "declare it again to keep it", "No program declares the job any more. It is removed when its runs have ended.")
	case state.Exhausted:
		e.addBlocker("exhausted", noAdvice, "Its schedule has ended: it has no further due time.")
	case j.Definition.Schedule == "" && follows != nil:
		e.addFinding("follows", noAdvice, "It has no schedule of its own: it runs %s.", scheduleOf(j))
	case j.Definition.Schedule == "":
		e.addFinding("no-schedule", "chronos trigger "+j.ID, "It has no schedule: it runs only when it is triggered.")
	}
	if !state.Paused {
		return
	}
	text := "It is paused since " + e.command.formatTime(state.PausedAt)
	if state.PausedBy != "" {
		text += " by " + state.PausedBy
	}
	if state.PauseNote != "" {
		text += ": " + state.PauseNote
	}
	if !state.PausedUntil.IsZero() {
		text += ". It resumes at " + e.command.formatTime(state.PausedUntil)
	}
	e.addBlocker("paused", "chronos resume "+j.ID, "%s", sentence(text))
}

// aboutUnfinished adds a finding that says where an unfinished run is running, or what it waits for.
func (e *explanation) aboutUnfinished(x run) {
	subject := "The run of " + e.command.formatTime(x.Due)
	switch {
	case x.Status == "running":
		text := subject + " has been running for " + attemptDuration(x)
		if x.Attempt > 1 {
			text += fmt.Sprintf(", in attempt %d", x.Attempt)
		}
		e.addFinding("running", noAdvice, "%s on node %s.", text, x.Node)
	case x.Missing != "": // what the run needs, such as `handler "report"`
		e.addBlocker("nobody", "start a program that has it", "%s waits: no running node has %s.", subject, x.Missing)
	case x.Waiting == "room" && !e.programStopped: // "room" is the API's word for free capacity
		e.addBlocker("capacity", "wait, or raise Options.Concurrency", "%s waits until a node has capacity.", subject)
	case x.Waiting == "key":
		e.addBlocker("concurrency-key", "wait, or raise the limit or rate of the key",
			"%s waits for others with the concurrency key %q.", subject, e.job.Definition.Concurrency.Key)
	case x.Waiting == "paused":
		e.addBlocker("held", "chronos resume "+e.job.ID, "%s waits for the end of the pause.", subject)
	case x.Waiting == "overlap":
		e.addBlocker("overlap", noAdvice, "%s waits until the one before it has ended.", subject)
	case e.programStopped && wasInterrupted(x):
		e.addFinding("interrupted", noAdvice, "%s was interrupted in attempt %d. It starts again with the program.", subject, x.Attempt)
	case x.Attempt > 0:
		e.addFinding("retry", noAdvice, "%s failed in attempt %d, and is repeated %s: %s", subject, x.Attempt, fromNow(x.ReadyAt), sentence(firstLine(x.Error)))
	case x.ReadyAt.After(time.Now()):
		e.addFinding("later", noAdvice, "%s starts %s.", subject, fromNow(x.ReadyAt))
	default:
		e.addFinding("due", noAdvice, "%s is due.", subject)
	}
}

// notRunReasons says for each reason why nothing ran at a due time.
var notRunReasons = map[string]string{
	"overlap": "an earlier run had not ended", "paused": "the job was paused", "deadline": "it could not start within start_deadline",
	"window": "the program was down for longer than catch_up_window", "catch_up": "no program was running then, and the misfire policy chose another due time",
	"catch_up_max": "more due times were missed than catch_up_max", "buffer": "too many runs were waiting", "edit": "the job was changed",
	"node": "no node could run it", "restore": "a backup was restored", "request": "somebody skipped it", "zone": "new time-zone data moved it",
	"deleted": "the job was deleted",
}

// aboutHandler says that no node could run the job, before it is due.
func (e *explanation) aboutHandler(s status) {
	if name := e.job.Definition.Handler; !e.blocked && name != "" && !s.hasHandler(name) {
		e.addBlocker("nobody", "start a program that has it", "No running node has handler %q.", name)
	}
}

// hasHandler reports whether a running node has a handler.
func (s status) hasHandler(handler string) bool {
	has := s.Running && slices.Contains(s.Handlers, handler)
	for _, m := range s.Members {
		has = has || m.Capacity > 0 && !m.Expired && !m.Removed && slices.Contains(m.Handlers, handler)
	}
	return has
}

// aboutLast adds a finding if the job did not run at its latest due time, with the reason. newest
// holds the latest record of the job's history, or is empty if there is none.
func (e *explanation) aboutLast(newest []run) {
	if len(newest) == 0 {
		return
	}
	record := newest[0]
	if record.Status == "skipped" || record.Status == "missed" || record.Status == "dropped" {
		why := notRunReasons[record.Reason]
		if why == "" {
			why = record.Reason
		}
		e.addFinding(record.Status, noAdvice, "Nothing ran at %s, because %s.", e.command.formatTime(record.Due), why)
	}
}

// aboutFailure adds a finding with the error of a failed run, and the command that repeats it. That
// is normally "chronos redrive", which reuses the run's payload and due time. If the run had its own
// payload and the scheduler does not keep those, the user must supply it again with "chronos
// trigger".
func (e *explanation) aboutFailure(failed run, keepsPayloads bool) {
	verb := strings.ReplaceAll(strings.ReplaceAll(failed.Status, "lost", "was lost"), "_", " ") // such as "timed out"
	text := fmt.Sprintf("The run of %s %s", e.command.formatTime(failed.Due), verb)
	if n := e.job.State.Failures; n > 1 {
		text += fmt.Sprintf(", %d in a row", n)
	}
	if failed.Error != "" {
		text += ": " + firstLine(failed.Error)
	}
	advice := "fix the cause, then: chronos redrive " + e.job.ID + " --wait"
	switch {
	case e.programStopped:
		advice = noAdvice // both commands need a running program
	case failed.HasPayload && !keepsPayloads:
		advice = "fix the cause, then run it with the same payload: chronos trigger " + e.job.ID + " --wait --payload-file FILE"
	}
	e.addFinding("failed", advice, "%s", sentence(text))
	added := &e.findings[len(e.findings)-1]
	added.Execution, added.Output = failed.ID, failed.lastLines()
}

// aboutEarlierFailures adds a finding that counts the older failed runs which were triggered with
// their own payload. They matter because no later run processes that payload.
func (e *explanation) aboutEarlierFailures(older []run) {
	withPayload := 0
	for _, failure := range older {
		if failure.HasPayload {
			withPayload++
		}
	}
	if withPayload > 0 {
		e.addFinding("failed-before", "chronos runs "+e.job.ID+" --failed --verbose", "%s with a payload of its own failed before, and did not run again.", plural(withPayload, "trigger"))
	}
}

// aboutNext adds the last finding of "chronos why": when the job is due next. If no earlier finding
// blocks the job, and it has no unfinished or failed runs, the text also says that nothing is wrong.
func (e *explanation) aboutNext(hasUnfinishedOrFailed bool) {
	state := e.job.State
	switch {
	case state.NextDue.IsZero() || state.Paused:
		return
	case !state.SkipDue.IsZero():
		e.addFinding("skip", noAdvice, "Somebody asked to skip the run of %s.", e.command.formatTime(state.SkipDue))
	case e.programStopped && state.NextDue.Before(time.Now()):
		e.addFinding("next", noAdvice, "It was due at %s. When the program starts, its misfire policy decides whether it runs late.", e.command.formatTime(state.NextDue))
		return
	}
	opening := "It"
	if !e.blocked && !hasUnfinishedOrFailed {
		opening = "Nothing keeps it from running: it"
	}
	e.addFinding("next", noAdvice, "%s is due next at %s, %s.", opening, e.command.formatTime(state.NextDue), fromNow(state.NextDue))
}

// sentence ends a text with a period.
func sentence(s string) string {
	if s = strings.TrimSpace(s); s == "" || strings.HasSuffix(s, ".") {
		return s
	}
	return s + "."
}
