package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/findings"
)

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
		state := fmt.Sprint(x.withWaitOfCall().Waiting, x.Missing, x.Attempt > 0, x.Sleeping)
		if !seen[state] && !waitsForItsTime {
			seen[state] = true
			out = append(out, x)
		}
	}
	return out, err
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
		text = sentence(text) + " The pause holds all runs, also those by hand"
	}
	if !state.PausedUntil.IsZero() {
		text = sentence(text) + " It resumes at " + e.command.formatTime(state.PausedUntil)
	}
	e.addBlocker("paused", "chronos resume "+j.ID, "%s", sentence(text))
}

// aboutBacklog counts the unfinished runs, if findings describe only some of them, and the triggers that wait for
// their time.
func (e *explanation) aboutBacklog(described int) {
	state := e.job.State
	if n := state.Unfinished + state.Buffered; n > described {
		e.addFinding("backlog", "chronos runs "+e.job.ID+" --status pending", "In all, %s running or waiting to run.", runsAre(n))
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
var notRunReasons = map[chronos.Reason]string{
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
			why = string(record.Reason)
		}
		if record.Origin == "trigger" { // other items may have run at that time
			e.addFinding(string(record.Status), noAdvice, "The %s never ran, because %s.", e.command.subjectOf(record), why)
			return
		}
		when := e.command.formatTime(record.Due)
		if record.isOfGroupSchedule() {
			when += fmt.Sprintf(" in group %q", record.Group)
			why = cmp.Or(groupScheduleReasons[record.Reason], why)
		}
		e.addFinding(string(record.Status), noAdvice, "Nothing ran at %s, because %s.", when, why)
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
