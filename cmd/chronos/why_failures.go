package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/findings"
)

// aboutFailures adds the findings about failed runs. failed are those whose work no later run has done.
func (e *explanation) aboutFailures(ctx context.Context, a *api, failed []run) error {
	isAboutNewest := func(f finding) bool { return f.Execution == failed[0].ID }
	if len(failed) > 0 && !slices.ContainsFunc(e.findings, isAboutNewest) { // the finding about a paused group may have it
		var execution run // fetched again, because lists omit logs and output
		if err := a.get(ctx, "/executions/"+escaped(failed[0].ID), &execution); err != nil {
			return err
		}
		e.aboutFailure(execution)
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

// aboutFailure adds a finding about the job's newest failed run, which must have been read by its ID.
func (e *explanation) aboutFailure(failed run) {
	f := e.describeFailure(failed)
	if v := e.judged(func(v finding) bool { return v.Code == string(findings.Failing) || v.Execution == failed.ID }); v != nil {
		e.leaveFailureTo(v, f)
		return
	}
	hasAdviceForAll := e.job.State.Unrepaired > 1 && (failed.HasPayload || failed.Group != "") // from aboutUnrepaired
	if !e.programStopped && !hasAdviceForAll {
		f.Do = runRepair{failed, e.job}.advice(afterFix, e.job.ID, " --wait")
	}
	e.findings = append(e.findings, f)
}

// describeFailure returns a finding without advice that has the error, the output and the time line of a failed run.
func (e *explanation) describeFailure(failed run) finding {
	text := fmt.Sprintf("The %s %s", e.command.subjectOf(failed), failureVerb(failed))
	if n := e.job.State.Failures; n > 1 && e.group == "" {
		text += fmt.Sprintf(", %d in a row", n)
	}
	if failed.Error != "" {
		text += ": " + firstLine(failed.Error)
	}
	f := finding{Code: "failed", Text: sentence(text) + expiryNote(failed), Execution: failed.ID, Output: failed.lastLines()}
	f.setTimeline(failed)
	return f
}

// leaveFailureTo shows a failed run below the server's finding, which has the repair.
func (e *explanation) leaveFailureTo(v *finding, failure finding) {
	v.failure = failure.Text
	e.addDerived(v, failure, "redrive")
}

// failureVerb says how a run has failed, such as "timed out".
func failureVerb(x run) string {
	return strings.ReplaceAll(strings.ReplaceAll(string(x.Status), "lost", "was lost"), "_", " ")
}

// aboutUnrepaired adds a finding that counts the job's recent failures by their errors. They make the job a failing
// one, whatever has succeeded since.
func (e *explanation) aboutUnrepaired(ctx context.Context, a *api) error {
	causes, err := a.errorLines(ctx, unrepaired(url.Values{"job": {e.job.ID}, "ended_from": {timeParam(time.Now().Add(-recent))}}))
	if err != nil {
		return err
	}
	if v := e.judged(hasCode(findings.Failing)); v != nil {
		e.addDerived(v, finding{Code: "unrepaired", Output: causes}, "redrive")
		return nil
	}
	advice := noAdvice
	if !e.programStopped { // the dry run says what has expired
		advice = afterFix + "chronos redrive " + e.job.ID + " --all --since 24h --dry-run"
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
	if v := e.judged(hasCode(findings.Failing)); v != nil {
		e.addDerived(v, finding{Code: "failed-before"}, "redrive")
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
