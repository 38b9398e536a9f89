package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/findings"
)

// finding is one sentence of an answer to "why does it not run?", or to "what needs attention?".
type finding struct {
	Code string `json:"code"` // for programs
	Text string `json:"text"`
	Do   string `json:"do,omitempty"` // what helps; a command is at its end

	Execution string   `json:"execution,omitempty"` // the run that it is about, if that failed or was asked for
	Output    []string `json:"output,omitempty"`    // the end of that run's error, log and output, or the errors of many
	Steps     []step   `json:"steps,omitempty"`     // that the run has saved

	// Only the server's findings have these.
	Severity string    `json:"severity,omitempty"`
	OnList   bool      `json:"on_list,omitempty"`
	Subject  subject   `json:"subject,omitzero"`
	Since    time.Time `json:"since,omitzero"`
	Error    string    `json:"error,omitempty"`

	failure   string    // describes a failed run of a server's finding, in place of Error
	evidence  []finding // of a server's finding: the steps and outputs of its runs
	attempts  []attempt // of the run, shown among its steps
	isDerived bool      // it restates a server's finding under the command's code, so only --json has it
}

// whyCommand explains what a job does.
func (c *command) whyCommand() *cobra.Command {
	var group string
	var allJobs bool
	cmd := &cobra.Command{
		Use: "why JOB|EXECUTION | --all-jobs --group GROUP", Short: "Say why a job does not run, or fails",
		Long: `Say why a job, one of its groups or one execution does not run, or fails.

With --all-jobs, show a group's schedules, pauses, unfinished runs and failures
in each job that you may read. To find an execution by its key or its payload,
use "chronos runs --verbose".`,
		Example: `  chronos why nightly-report
  chronos why digest --group customer/4711
  chronos why --all-jobs --group customer/4711
  chronos why nightly-report --dir /var/lib/billing/chronos`,
		Args: needsJobOrAllJobs(&allJobs), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkGroupFlag(cmd, group, nil); err != nil {
				return err
			}
			if group != "" && !allJobs && isExecution(args[0]) {
				return usageError("--group needs the ID of a job, not of an execution")
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			if allJobs {
				return c.explainGroupInAllJobs(cmd.Context(), a, group)
			}
			var found []finding
			switch {
			case group != "":
				found, err = c.explainGroup(cmd.Context(), a, args[0], group)
			case isExecution(args[0]):
				found, err = c.explainRun(cmd.Context(), a, args[0])
			default:
				found, err = c.explain(cmd.Context(), a, args[0])
			}
			if err != nil {
				return err
			}
			if c.json {
				jobID, _, _ := strings.Cut(args[0], ":")
				return c.printJSON(struct {
					Job      string    `json:"job"`
					Group    string    `json:"group,omitempty"`
					Findings []finding `json:"findings"`
				}{jobID, group, found})
			}
			return c.printFindings(markUrgency(forPerson(found, group == "" && !isExecution(args[0]))))
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "only about this `GROUP`, such as a customer")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "with --group, in place of a job: what the group has in each job")
	return cmd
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
	scope := url.Values{"job": {id}}
	newest, err := a.runs(ctx, scope, 1)
	if err != nil {
		return nil, err
	}
	unfinished, err := a.typicalUnfinished(ctx, scope)
	if err != nil {
		return nil, err
	}
	failed, err := a.unresolvedFailures(ctx, scope)
	if err != nil {
		return nil, err
	}
	late, err := a.readLateItems(ctx, scope)
	if err != nil {
		return nil, err
	}
	e := &explanation{command: c, job: j, programStopped: a.programStopped}
	if e.verdict, err = a.verdictOn(ctx, j, cluster); err != nil {
		return nil, err
	}
	e.aboutScheduler(cluster)
	e.aboutSchedule(len(unfinished)+len(failed)+len(late.runs)+j.State.Triggers+j.State.Unrepaired+j.State.PausedGroups == 0)
	e.aboutPause()
	if err := e.aboutPausedGroups(ctx, a); err != nil {
		return nil, err
	}
	if err := e.aboutLinesOfJob(ctx, a); err != nil {
		return nil, err
	}
	for _, execution := range unfinished {
		if err := e.aboutUnfinishedWithSteps(ctx, a, execution); err != nil {
			return nil, err
		}
	}
	e.aboutBacklog(len(unfinished))
	e.aboutMemory(cluster, len(unfinished) > 0)
	e.aboutHandler(cluster)
	e.aboutLast(newest)
	e.aboutLateItems(late)
	if err := e.aboutFailures(ctx, a, failed); err != nil {
		return nil, err
	}
	if err := e.aboutAfterFailure(ctx, a); err != nil {
		return nil, err
	}
	if state := j.State; state.Overdue && !e.isJudged(findings.Overdue) { // the server leaves out an effect of another finding
		e.addFinding("overdue", noAdvice, "It is overdue: it had to succeed by %s.", c.formatTime(state.SucceedBy))
	}
	e.aboutAlarmLabel()
	e.aboutNext(len(unfinished)+len(failed)+j.State.Unrepaired > 0 || j.State.Overdue)
	return slices.Concat(e.verdict, e.findings), nil
}

// explainRun returns the findings about a single run, such as one customer's among thousands that sleep.
func (c *command) explainRun(ctx context.Context, a *api, id string) ([]finding, error) {
	var cluster status
	if err := a.get(ctx, "/cluster", &cluster); err != nil {
		return nil, err
	}
	var x run
	if err := a.get(ctx, "/executions/"+escaped(id), &x); err != nil {
		return nil, err
	}
	e := &explanation{command: c, isOfOneRun: true, programStopped: a.programStopped}
	e.job.ID = x.Job
	if !x.Final { // the job of an ended run may be gone
		if err := a.get(ctx, jobPath(x.Job, ""), &e.job); err != nil {
			return nil, err
		}
	}
	verdict, err := a.verdictOn(ctx, e.job, cluster)
	if err != nil {
		return nil, err
	}
	e.keepVerdict(verdict, func(f finding) bool { return f.concernsRun(x) })
	if !x.Final {
		e.aboutScheduler(cluster)
		e.aboutPause()
	}
	if err := e.aboutRun(ctx, a, x); err != nil {
		return nil, err
	}
	if unwanted, err := a.isUnwanted(ctx, &x); err != nil {
		return nil, err
	} else if last := &e.findings[len(e.findings)-1]; unwanted && last.Do != noAdvice {
		last.Text += " It need not run later."
		last.Do = noAdvice
	}
	if err := e.aboutLineOfRun(ctx, a, x); err != nil {
		return nil, err
	}
	if err := e.aboutAfterFailure(ctx, a); err != nil {
		return nil, err
	}
	return slices.Concat(e.findings, e.verdict), nil // the server's advice is for the whole job
}

// aboutRun says where a run stands. The run must have been read by its ID.
func (e *explanation) aboutRun(ctx context.Context, a *api, x run) error {
	repair, err := a.repairOf(ctx, x)
	if err != nil {
		return err
	}
	subject := "The " + e.command.subjectOf(x)
	switch {
	case !x.Final:
		e.aboutUnfinished(x)
	case slices.Contains(unsuccessful, x.Status) && x.Reason != "replaced" && !x.Dismissed:
		e.addFinding("failed", repair.advice(afterFix, x.ID, ""), "%s %s: %s%s", subject, failureVerb(x), sentence(reasonOf(x)), expiryNote(x))
		e.findings[len(e.findings)-1].Output = x.lastLines()
	case x.isLateItem() && !x.Dismissed:
		e.addFinding(x.Status, noAdvice, "%s %s", subject, lateItemText(x))
	case x.neverRan() && !x.Dismissed && x.Reason != "depth" && x.Reason != "max_runs":
		e.addFinding(x.Status, repair.advice("to run it now: ", x.ID, ""), "%s never ran: %s", subject, sentence(outcomeText(x)))
	default:
		e.addFinding(x.Status, noAdvice, "%s has ended: %s", subject, sentence(outcomeText(x)))
	}
	last := &e.findings[len(e.findings)-1]
	last.Execution = x.ID
	last.setTimeline(x)
	return nil
}

// typicalUnfinished returns a few unfinished runs of a job or group: running ones, and then one for each thing that the
// newest pending ones wait for. It leaves out triggers that only wait for their time.
func (a *api) typicalUnfinished(ctx context.Context, scope url.Values) ([]run, error) {
	const runningShown, pendingRead = 3, 100
	out, err := a.runs(ctx, with(scope, "status", "running"), runningShown)
	if err != nil {
		return nil, err
	}
	pending, err := a.runs(ctx, with(scope, "status", "pending"), pendingRead)
	if err == nil && len(pending) == pendingRead && slices.ContainsFunc(pending, func(x run) bool { return x.Sleeping }) {
		var retrying []run // a run that fails after its sleep is older than the sleeping runs, which hide it
		retrying, err = a.runs(ctx, with(scope, "stage", "retrying"), 1)
		pending = append(pending, retrying...)
	}
	seen := map[string]bool{}
	for _, x := range pending {
		waitsForItsTime := x.Waiting == "instant" && x.Attempt == 0 && !x.At.IsZero()
		state := fmt.Sprint(x.Waiting, x.Missing, x.Attempt > 0, x.Sleeping)
		if !seen[state] && !waitsForItsTime {
			seen[state] = true
			out = append(out, x)
		}
	}
	return out, err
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
	group          string    // set if the question is about one group
	isOfOneRun     bool      // the question is about one run, so advice must not change others
	programStopped bool      // no program is running
	blocked        bool      // something keeps the job from running
	verdict        []finding // the server's findings that bear on the question
	findings       []finding // the command's own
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

// aboutSchedule adds findings for "chronos why" if the job does not become due. It may be
// being removed, or its schedule has ended, or it has none. Only an idle job needs a trigger.
func (e *explanation) aboutSchedule(idle bool) {
	j := e.job
	state := e.job.State
	if state.Schedules > 0 {
		e.aboutGroupSchedules()
		return
	}
	occasions := strings.Join(occasionsOf(j), ", and ")
	switch {
	case state.Retiring:
		e.addBlocker("retiring", "declare it again to keep it", "No program declares the job any more. It is removed when its runs have ended.")
	case state.Exhausted:
		e.addBlocker("exhausted", noAdvice, "Its schedule has ended: it has no further due time.")
	case j.Definition.Schedule == "" && occasions != "":
		e.addFinding("follows", noAdvice, "It has no schedule of its own: it runs %s.", occasions)
	case j.Definition.Schedule == "":
		advice := noAdvice
		if idle && !e.programStopped {
			advice = "chronos trigger " + j.ID
		}
		e.addFinding("no-schedule", advice, "It has no schedule: it runs only when it is triggered.")
	}
	if occasions != "" && j.Definition.Schedule != "" && !state.Retiring {
		e.addFinding("follows", noAdvice, "Apart from its schedule, it runs %s.", occasions)
	}
}

// aboutPause adds a finding if the job is paused.
func (e *explanation) aboutPause() {
	j := e.job
	state := e.job.State
	if !state.Paused {
		return
	}
	text := "It is paused since " + e.command.formatTime(state.PausedAt)
	if e.group != "" {
		text = "The whole job is paused since " + e.command.formatTime(state.PausedAt)
	}
	if state.PausedBy != "" {
		text += " by " + state.PausedBy
	}
	if state.PauseNote != "" {
		text += ": " + state.PauseNote
	}
	if state.HoldsAll {
		text = sentence(text) + " The pause holds all runs, also triggers and retries"
	}
	if !state.PausedUntil.IsZero() {
		text = sentence(text) + " It resumes at " + e.command.formatTime(state.PausedUntil)
	}
	e.addBlocker("paused", "chronos resume "+j.ID, "%s", sentence(text))
}

// aboutUnfinishedWithSteps is aboutUnfinished for a run from a list, with its time line.
func (e *explanation) aboutUnfinishedWithSteps(ctx context.Context, a *api, x run) error {
	e.aboutUnfinished(x)
	x, err := a.withSteps(ctx, x)
	e.findings[len(e.findings)-1].setTimeline(x)
	return err
}

// aboutUnfinished adds a finding that says where an unfinished run is running, or what it waits for.
func (e *explanation) aboutUnfinished(x run) {
	subject := "The " + e.command.subjectOf(x)
	parallel := e.job.Definition.Parallel
	inParallel := parallel > 0 && x.Waiting == "overlap" && x.Origin == "trigger" && x.Group == ""
	retryAdvice := noAdvice
	if x.awaitsRetry() && !e.programStopped {
		retryAdvice = "if the cause is gone, end the wait: " + e.retryCommand(x)
	}
	switch {
	case e.programStopped && wasInterrupted(x):
		e.addFinding("interrupted", noAdvice, "%s was interrupted in attempt %d. It starts again with the program.", subject, x.Attempt)
	case x.Status == "running":
		text := subject + " has been running for at most " + runningAtMost(x)
		if x.Attempt > 1 {
			text += fmt.Sprintf(", in attempt %d", x.Attempt)
		}
		e.addFinding("running", noAdvice, "%s on node %s.", text, x.Node)
	case x.Missing != "": // what the run needs, such as `handler "report"`
		e.addBlocker("nobody", "start a program that has it", "%s waits: no running node has %s.", subject, x.Missing)
	case x.Waiting == "room" && !e.programStopped && parallel > 0:
		e.addBlocker("capacity", "wait, or raise Job.Parallel or Options.Concurrency", "%s waits until a node has capacity. Each node runs at most %s of the job at once.", subject, plural(parallel, "attempt"))
	case x.Waiting == "room" && !e.programStopped: // "room" is the API's word for free capacity
		e.addBlocker("capacity", "wait, or raise Options.Concurrency, or Options.PayloadMemory for large payloads", "%s waits until a node has capacity.", subject)
	case x.Waiting == "key":
		e.addBlocker("concurrency-key", "wait, or raise the limit or rate of the key",
			"%s waits for others with the concurrency key %q.", subject, e.job.Definition.Concurrency.Key)
	case x.Waiting == "group_rate":
		e.addBlocker("group-rate", "wait, or raise Concurrency.RatePerGroup", "%s waits: that group has used up its rate.", subject)
	case x.Waiting == "paused" && x.Group != "" && !e.job.State.Paused:
		e.addBlocker("group-held", groupCommand("paused-groups", e.job.ID, x.Group), "%s waits for the end of that group's pause.", subject)
	case x.Waiting == "paused", inParallel && e.job.State.Paused:
		e.addBlocker("held", "chronos resume "+e.job.ID, "%s waits for the end of the pause.", subject)
	case inParallel:
		e.addFinding("parallel", noAdvice, "%s waits for its turn: triggers start oldest first, at most %d at once on each node (Job.Parallel).", subject, parallel)
	case x.Waiting == "overlap" && x.Group != "":
		e.addFinding("group", noAdvice, "%s waits for its turn in that group.", subject)
	case x.Waiting == "overlap":
		e.addBlocker("overlap", noAdvice, "%s waits until the one before it has ended.", subject)
	case x.Sleeping:
		e.addFinding("sleeping", noAdvice, "%s sleeps until %s, %s.", subject, e.command.formatTime(x.ReadyAt), fromNow(x.ReadyAt))
	case x.lastAttempt().wasCutOff():
		e.addFinding("retry", retryAdvice, "%s was interrupted in attempt %d. The next is %s.", subject, x.Attempt, dueText(x.ReadyAt))
	case x.Error != "":
		e.addFinding("retry", retryAdvice, "%s has another attempt %s. Attempt %d ended with: %s", subject, dueText(x.ReadyAt), x.Attempt, sentence(firstLine(x.Error)))
		e.findings[len(e.findings)-1].Output = x.restOfError()
	case x.ReadyAt.After(time.Now()):
		e.addFinding("later", noAdvice, "%s is %s.", subject, dueText(x.ReadyAt))
	default:
		e.addFinding("due", noAdvice, "%s is due.", subject)
	}
}

// retryCommand returns the command that ends the wait of a run, and of the others that the question covers.
func (e *explanation) retryCommand(x run) string {
	switch {
	case e.isOfOneRun:
		return "chronos retry " + x.ID
	case e.group != "":
		return groupCommand("retry", e.job.ID, e.group) + " --all"
	}
	return "chronos retry " + e.job.ID + " --all"
}

// aboutBacklog counts the unfinished runs, if findings describe only some of them, and the triggers that wait for
// their time.
func (e *explanation) aboutBacklog(described int) {
	state := e.job.State
	if n := state.Unfinished + state.Buffered; n > described {
		e.addFinding("backlog", "chronos runs "+e.job.ID+" --status pending", "In all, %s running or waiting to run.", runsAre(count{N: n}))
	}
	switch text := "It has " + plural(state.Triggers, "trigger") + " for a set time"; {
	case state.Triggers == 0:
	case state.Paused:
		e.addFinding("later", noAdvice, "%s, which the pause holds.", text)
	default:
		e.addFinding("later", noAdvice, "%s. The first is due at %s, %s.", text, e.command.formatTime(state.NextTrigger), fromNow(state.NextTrigger))
	}
}

// notRunReasons says for each reason why nothing ran at a due time.
var notRunReasons = map[string]string{
	"overlap": "an earlier run had not ended", "paused": "the job was paused", "deadline": "it could not start within start_deadline", "expired": "it had expired",
	"window": "it was missed for longer than catch_up_window", "catch_up": "no node could start it then, and the misfire policy left it out",
	"catch_up_max": "more due times were missed than catch_up_max", "buffer": "too many runs were waiting", "edit": "the job was changed",
	"node": "no node could run it", "restore": "a backup was restored", "request": "somebody skipped it", "zone": "new time-zone data moved it",
	"deleted": "the job was deleted", "depth": "too many jobs followed each other", "max_runs": "earlier schedules had used up MaxRuns",
}

// aboutHandler says that no node could run the job, unless the server or a waiting run has shown that.
func (e *explanation) aboutHandler(s status) {
	said := e.isJudged(findings.Nobody) || slices.ContainsFunc(e.findings, hasCode(findings.Nobody))
	if lacking := s.lacks(e.job); lacking != "" && !said {
		e.addBlocker("nobody", "start a program that has it", "No running node has %s.", lacking)
	}
}

// aboutLast adds a finding if the job did not run at its latest due time, with the reason. newest
// holds the latest record of the job's history, or is empty if there is none.
func (e *explanation) aboutLast(newest []run) {
	if len(newest) == 0 || (newest[0].isLateItem() && !newest[0].Dismissed) { // aboutLateItems has it
		return
	}
	record := newest[0]
	if record.Status == "skipped" || record.Status == "missed" || record.Status == "dropped" {
		why := notRunReasons[record.Reason]
		if why == "" {
			why = record.Reason
		}
		if record.Origin == "trigger" { // other items may have run at that time
			e.addFinding(record.Status, noAdvice, "The %s never ran, because %s.", e.command.subjectOf(record), why)
			return
		}
		when := e.command.formatTime(record.Due)
		if record.isOfGroupSchedule() {
			when += fmt.Sprintf(" in group %q", record.Group)
			why = cmp.Or(groupScheduleReasons[record.Reason], why)
		}
		e.addFinding(record.Status, noAdvice, "Nothing ran at %s, because %s.", when, why)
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
		if state.SkipDue.Equal(state.NextDue) {
			return
		}
	case e.programStopped && state.NextDue.Before(time.Now()):
		e.addFinding("next", noAdvice, "It was due at %s. When the program starts, its misfire policy decides whether it runs late.", e.command.formatTime(state.NextDue))
		return
	}
	if state.NextDue.Before(time.Now().Add(-time.Second)) {
		e.addFinding("next", noAdvice, "It was due at %s, %s, and has not started.", e.command.formatTime(state.NextDue), fromNow(state.NextDue))
		return
	}
	opening := "It"
	if !e.blocked && len(e.verdict) == 0 && !hasUnfinishedOrFailed {
		opening = "Nothing keeps it from running: it"
	}
	e.addFinding("next", noAdvice, "%s is due next at %s, %s.", opening, e.command.formatTime(state.NextDue), fromNow(state.NextDue))
}

// sentence ends a text with a period.
func sentence(s string) string {
	s = strings.TrimSpace(s)
	if s == "" || strings.HasSuffix(s, ".") {
		return s
	}
	return s + "."
}
