package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// aboutFailures adds the findings about failed runs. failed are those whose work no later run has done.
func (e *explanation) aboutFailures(ctx context.Context, a *api, failed []run) error {
	isAboutNewest := func(f finding) bool { return f.Execution == failed[0].ID }
	if len(failed) > 0 && !slices.ContainsFunc(e.findings, isAboutNewest) { // the finding about a paused group may have it
		var execution run // fetched again, because lists omit logs and output
		if err := a.get(ctx, "/executions/"+escaped(failed[0].ID), &execution); err != nil {
			return err
		}
		e.aboutFailure(runRepair{execution, e.job})
	}
	if n := e.job.State.Unrepaired; n > 1 || (n == 1 && len(failed) == 0) {
		if err := e.aboutUnrepaired(ctx, a); err != nil {
			return err
		}
	}
	if len(failed) > 1 {
		e.aboutEarlierFailures(failed[1:])
	}
	return nil
}

// aboutFailure adds a finding with the error of a failed run, and the command that repeats it.
func (e *explanation) aboutFailure(repair runRepair) {
	failed := repair.run
	text := fmt.Sprintf("The %s %s", e.command.subjectOf(failed), failureVerb(failed))
	if n := e.job.State.Failures; n > 1 {
		text += fmt.Sprintf(", %d in a row", n)
	}
	if failed.Error != "" {
		text += ": " + firstLine(failed.Error)
	}
	advice := repair.advice(afterFix, e.job.ID, " --wait")
	switch {
	case e.programStopped:
		advice = noAdvice // both commands need a running program
	case e.job.State.Unrepaired > 1 && (failed.HasPayload || failed.Group != ""):
		advice = noAdvice // aboutUnrepaired has one for all
	}
	e.addFinding("failed", advice, "%s%s", sentence(text), expiryNote(failed))
	added := &e.findings[len(e.findings)-1]
	added.Execution = failed.ID
	added.Output = failed.lastLines()
	added.setTimeline(failed)
}

// failureVerb says how a run has failed, such as "timed out".
func failureVerb(x run) string {
	return strings.ReplaceAll(strings.ReplaceAll(x.Status, "lost", "was lost"), "_", " ")
}

// aboutUnrepaired adds a finding that counts the job's recent failures by their errors. They make the job a failing
// one, whatever has succeeded since.
func (e *explanation) aboutUnrepaired(ctx context.Context, a *api) error {
	causes, err := a.errorLines(ctx, unrepaired(url.Values{"job": {e.job.ID}, "ended_from": {timeParam(time.Now().Add(-recent))}}))
	if err != nil {
		return err
	}
	advice := noAdvice
	if !e.programStopped {
		if advice, err = a.adviceOnRecentFailures(ctx, e.job); err != nil {
			return err
		}
	}
	verb := "are"
	if e.job.State.Unrepaired == 1 {
		verb = "is"
	}
	e.addFinding("unrepaired", advice, "It counts as failing: %s of the last 24 hours %s unrepaired.", plural(e.job.State.Unrepaired, "failure"), verb)
	e.findings[len(e.findings)-1].Output = causes
	return nil
}

// aboutEarlierFailures adds a finding that counts the older failed runs which were triggered with
// their own payload or group, unless aboutUnrepaired has counted them. They matter because no later run
// does their work.
func (e *explanation) aboutEarlierFailures(older []run) {
	n := 0
	for _, failure := range older {
		counted := e.job.State.Unrepaired > 1 && time.Since(failure.EndedAt) <= recent
		if (failure.HasPayload || failure.Group != "") && !counted {
			n++
		}
	}
	if n == 0 {
		return
	}
	triggers := plural(n, "trigger")
	if slices.ContainsFunc(older, run.isOfGroupSchedule) {
		triggers = plural(n, "run")
	}
	if len(older) == failuresMax-1 {
		triggers = "At least " + triggers
	}
	e.addFinding("failed-before", "chronos runs "+e.job.ID+" --failed --verbose", "%s with a payload or a group failed before, and did not run again.", triggers)
}
