package main

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/findings"
)

// The server decides what needs attention. "chronos why" shows that verdict first, and its own sentences add the state.

// findingsOfJob returns the server's findings about a job and its kind.
func (a *api) findingsOfJob(ctx context.Context, j job) (found []finding, _ error) {
	all, err := a.findings(ctx)
	if err != nil {
		return nil, err
	}
	hasCode := map[string]bool{}
	for _, f := range all {
		if f.Subject.Job == j.ID || f.isAboutKindOf(j) {
			found = append(found, f)
			hasCode[f.Code] = true
		}
	}
	if len(found) == len(all) {
		return found, nil
	}
	// A finding that names another job, or none, may stand for this job, too.
	alone, err := a.findingsAt(ctx, "/findings?job="+url.QueryEscape(j.ID))
	if err != nil {
		return nil, err
	}
	for _, f := range alone {
		if f.Subject.Job == j.ID && !hasCode[f.Code] {
			found = append(found, f)
		}
	}
	return slices.Concat(splitList(found)), nil
}

// markUrgency says in their texts which findings are alarms, and which are on the list.
func markUrgency(found []finding) []finding {
	for i, f := range found {
		switch {
		case f.OnList:
			found[i].Text = "On the list: " + f.Text
		case f.Severity == string(findings.Critical) && f.Code != noProgram.Code:
			found[i].Text = "Alarm: " + f.Text
		}
	}
	return found
}

// addVerdict puts the server's findings about the job first, or after those about one run. Unless applies is nil, it selects among them.
func (e *explanation) addVerdict(ctx context.Context, a *api, applies func(finding) bool) error {
	verdict, err := a.findingsOfJob(ctx, e.job)
	if applies != nil {
		verdict = slices.DeleteFunc(verdict, func(f finding) bool { return !applies(f) })
	}
	e.blocked = e.blocked || len(verdict) > 0
	if e.isOfOneRun { // the server's advice is for the whole job
		e.findings = append(e.findings, verdict...)
	} else {
		e.findings = append(verdict, e.findings...)
	}
	return err
}

// concernsRun reports whether a finding about a job bears on one of its runs.
func (f finding) concernsRun(x run) bool {
	if f.Subject.Execution == x.ID {
		return true
	}
	isOpen := !x.Dismissed && x.Reason != "replaced"
	coversGroup := f.Subject.Group == "" || f.Subject.Group == x.Group
	switch findings.Code(f.Code) {
	case findings.Failing:
		return isOpen && coversGroup && slices.Contains(unsuccessful, x.Status)
	case findings.Dropped, findings.Overloaded:
		return isOpen && coversGroup && slices.Contains(neverRunStatuses, x.Status)
	case findings.RestoreLeftOut:
		return isOpen && x.Reason == "restore"
	case findings.GroupsPaused:
		return coversGroup && x.Waiting == "paused"
	}
	return coversGroup && !x.Final
}

// ofSomeGroups has the codes that may count several groups, and say nothing about the others.
var ofSomeGroups = []findings.Code{findings.Failing, findings.Dropped, findings.RestoreLeftOut, findings.GroupsPaused}

// isConcerned reports whether a finding about a job bears on one of its groups.
func (g groupState) isConcerned(f finding) bool {
	code := findings.Code(f.Code)
	switch {
	case f.Subject.Group == g.name, f.Subject.Group == "" && !slices.Contains(ofSomeGroups, code):
		return true
	case code == findings.GroupsPaused:
		return f.Subject.Group == "" && g.isPausedByPerson
	case code == findings.Dropped: // the newest runs may be skipped on purpose
		return slices.ContainsFunc(g.owed, f.concernsRun)
	}
	return slices.ContainsFunc(slices.Concat(g.newest, g.unfinished, g.failed, g.owed), f.concernsRun)
}

// narrowRepairs keeps the bulk commands of the server's findings from touching other groups.
func (e *explanation) narrowRepairs(group string) {
	for i, f := range e.findings {
		all := " " + e.job.ID + " --all"
		if f.Severity != "" && strings.Contains(f.Do, all) && !strings.Contains(f.Do, " --group ") {
			e.findings[i].Do = "for this group alone, " + strings.ReplaceAll(f.Do, all, all+" --group "+findings.ShellWord(group))
		}
	}
}

// repeats reports whether a sentence of the command says the same as a finding of the server.
func (f finding) repeats(verdict finding, ofWholeJob bool) bool {
	countsFailures := ofWholeJob && verdict.Code == string(findings.Failing)
	switch f.Code {
	case "unrepaired", "failed-before":
		return countsFailures
	case "failed":
		return countsFailures || f.Execution == verdict.Execution
	case "group-failed", "blocked":
		return f.Execution != "" && f.Execution == verdict.Execution
	case "group-resume", "blocked-cancel":
		return verdict.advises(f.Do)
	case "overdue", "trouble":
		return f.Code == verdict.Code
	}
	return false
}

// advises reports whether a finding has the command at the end of some advice.
func (f finding) advises(advice string) bool {
	_, command, found := strings.Cut(advice, "chronos ")
	return found && strings.Contains(f.Do+";", "chronos "+command+";")
}

// withoutRepeats prepares findings for a person, who wants each failure and command once. Programs get all codes.
func withoutRepeats(found []finding, ofWholeJob bool) []finding {
	var verdict, own []finding
	for _, f := range found {
		if f.Severity != "" {
			verdict = append(verdict, f)
			continue
		}
		hasSameError := func(other finding) bool { return other.Code == "retry" && slices.Equal(other.Output, f.Output) }
		if f.Code == "blocked" && slices.ContainsFunc(found, hasSameError) {
			f.Output = nil
		}
		same := slices.IndexFunc(verdict, func(v finding) bool { return f.repeats(v, ofWholeJob) })
		if slices.ContainsFunc(verdict, func(v finding) bool { return v.advises(f.Do) }) {
			f.Do = noAdvice
		}
		if same < 0 {
			own = append(own, f)
			continue
		}
		v := &verdict[same]
		v.Output = append(v.Output, f.Output...)
		if f.Code == "failed" || v.failure == "" && len(v.Steps) == 0 { // one time line must not mix two runs
			v.Steps = f.Steps
			v.attempts = f.attempts
		}
		if f.Code == "failed" {
			v.failure = f.Text
		}
		if !ofWholeJob && f.Do != noAdvice {
			v.Do += "; for this run alone, " + f.Do
		}
	}
	for i, v := range verdict {
		hasError := func(text string) bool { return strings.Contains(text, firstLine(v.Error)) }
		if ofWholeJob && v.Do == "chronos why "+v.Subject.Job { // the user has just done that
			verdict[i].Do = noAdvice
		}
		if hasError(v.failure) || slices.ContainsFunc(v.Output, hasError) || slices.ContainsFunc(own, func(f finding) bool { return hasError(f.Text) }) {
			verdict[i].Error = ""
		}
	}
	return append(verdict, own...)
}
