package main

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/findings"
)

// The server decides what needs attention. "chronos why" reads that verdict first, and its own sentences add the state.
// It judges by itself only where the verdict has no finding: before a threshold is reached, or if one finding stands for
// many groups or hides its effects.

// verdictOn returns the server's findings about a job, its kind, and the scheduler that runs it.
func (a *api) verdictOn(ctx context.Context, j job, s status) (found []finding, _ error) {
	all, err := a.findings(ctx)
	if err != nil {
		return nil, err
	}
	isFound := map[string]bool{}
	for _, f := range all {
		if f.Subject.Job == j.ID || f.isAboutKindOf(j) || s.isHinderedBy(f) {
			found = append(found, f)
			isFound[f.Code] = true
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
		if f.Subject.Job == j.ID && !isFound[f.Code] {
			found = append(found, f)
		}
	}
	return slices.Concat(splitList(found)), nil
}

// keepVerdict makes the findings that bear on the question its verdict.
func (e *explanation) keepVerdict(found []finding, applies func(finding) bool) {
	e.verdict = slices.DeleteFunc(slices.Clone(found), func(f finding) bool { return !applies(f) })
}

// judged returns the most urgent finding of the verdict that meets a condition, nil if there is none.
func (e *explanation) judged(condition func(finding) bool) *finding {
	if at := slices.IndexFunc(e.verdict, condition); at >= 0 {
		return &e.verdict[at]
	}
	return nil
}

func (e *explanation) isJudged(codes ...findings.Code) bool {
	return e.judged(hasCode(codes...)) != nil
}

// judgedRun returns the finding with a code that names a run, nil if there is none.
func (e *explanation) judgedRun(code findings.Code, id string) *finding {
	return e.judged(func(f finding) bool { return f.Code == string(code) && f.Execution == id })
}

func hasCode(codes ...findings.Code) func(finding) bool {
	return func(f finding) bool { return slices.Contains(codes, findings.Code(f.Code)) }
}

// addDerived leaves a judgment to v, a finding of the verdict. A person sees the steps and the output of f below v.
// Scripts look for the code of f, so --json has f, with the part of v's repair that has a command such as "redrive".
func (e *explanation) addDerived(v *finding, f finding, command string) {
	v.evidence = append(v.evidence, f)
	repairs := alternatives(v.Do)
	at := slices.IndexFunc(repairs, func(repair string) bool { return strings.Contains(repair, "chronos "+command+" ") })
	f.Do = repairs[max(at, 0)]
	f.Text = cmp.Or(f.Text, v.Text)
	f.isDerived = true
	e.findings = append(e.findings, f)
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
		return isOpen && coversGroup && isAmong(x.Status, unsuccessful)
	case findings.Dropped, findings.Overloaded:
		return isOpen && coversGroup && isAmong(x.Status, neverRunStatuses)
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
		return f.Subject.Group == "" && g.pause != nil && isByPerson(*g.pause)
	case code == findings.Dropped: // the newest runs may be skipped on purpose
		return slices.ContainsFunc(g.owed, f.concernsRun)
	}
	return slices.ContainsFunc(slices.Concat(g.newest, g.unfinished, g.failed, g.owed), f.concernsRun)
}

// narrowRepairs keeps the bulk commands of the verdict from touching other groups.
func (e *explanation) narrowRepairs() {
	all := " " + e.job.ID + " --all"
	for i, f := range e.verdict {
		if strings.Contains(f.Do, all) && !strings.Contains(f.Do, " --group ") {
			e.verdict[i].Do = "for this group alone, " + strings.ReplaceAll(f.Do, all, all+" --group "+findings.ShellWord(e.group))
		}
	}
}
