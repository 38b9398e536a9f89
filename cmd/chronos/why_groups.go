package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/findings"
)

// queueAgeMax is how long a due run may wait before its line counts as stuck.
const queueAgeMax = 5 * time.Minute

func (l line) isOld() bool { return time.Since(l.Since) >= queueAgeMax }

// isStuck reports whether the line needs attention. A retry or two in a group are normal work.
func (l line) isStuck() bool { return l.hasFailed() || (l.isOld() && !l.isHeld() && !l.isFilling()) }

// aboutLinesOfJob adds the findings of "chronos why" about the lines of the job.
func (e *explanation) aboutLinesOfJob(ctx context.Context, a *api) error {
	if e.job.State.Buffered == 0 {
		return nil
	}
	notable, _, err := a.notableLines(ctx, e.job.ID, func(l line) bool { return l.isPoisoned() || l.isStuck() })
	if err != nil {
		return err
	}
	return e.aboutLines(ctx, a, notable)
}

// aboutLineOfRun adds a finding about what blocks a run, if the run waits in one of the oldest lines of its job.
func (e *explanation) aboutLineOfRun(ctx context.Context, a *api, x run) error {
	if x.Waiting != "overlap" {
		return nil
	}
	lines, err := a.lines(ctx, x.Job, true, pageMax)
	if err != nil {
		return err
	}
	return e.aboutLines(ctx, a, slices.DeleteFunc(lines, func(l line) bool { return l.Group != x.Group || l.Node != "" || l.isHeld() }))
}

func (e *explanation) aboutLines(ctx context.Context, a *api, lines []line) error {
	for _, l := range firstLines(lines) {
		if err := e.aboutLine(ctx, a, l); err != nil {
			return err
		}
	}
	if others := len(lines) - linesShown; others > 0 {
		e.addFinding("more-blocked", "chronos runs --status pending", "Runs are also held up in at least %s.", plural(others, "other group"))
	}
	return nil
}

// aboutLine names the run that a line waits for, and the commands that let the line go on.
func (e *explanation) aboutLine(ctx context.Context, a *api, l line) error {
	where := "job " + l.Job
	if l.Group != "" {
		where = fmt.Sprintf("group %q of %s", l.Group, l.Job)
	}
	text := fmt.Sprintf("In %s, %s waiting, the oldest for %s", where, runsAre(l.Backlog), shortDuration(time.Since(l.Since)))
	if e.leaveLineToVerdict(l) {
		return nil
	}
	x := l.blocker()
	if x == nil {
		e.addFinding("group-behind", "chronos why "+l.Job, "%s.", text)
		return nil
	}
	if said := e.pauseBy(x.ID); said >= 0 {
		e.findings[said].Text += fmt.Sprintf(" Until then, %s waiting.", runsAre(l.Backlog))
		return nil
	}
	advice := func(command string) string {
		if e.programStopped { // the commands need a running program
			return noAdvice
		}
		return command + " " + x.ID
	}
	at := len(e.findings)
	switch {
	case l.hasFailed():
		if err := e.aboutFailedBlocker(ctx, a, l, text); err != nil {
			return err
		}
	case !l.isPoisoned():
		e.addFinding("group-behind", "to see the one ahead: chronos why "+x.ID, "%s.", text)
	default:
		repair := "chronos why"
		if x.awaitsRetry() {
			repair = "fix the cause, then: chronos retry"
		}
		e.addBlocker("blocked", advice(repair), "%s, behind one that fails, last in attempt %d: %s", text, x.endedAttempts(), sentence(errorText(*x)))
		if !e.programStopped {
			e.addFinding("blocked-cancel", advice("chronos cancel"), "Or let them go on without it.")
		}
	}
	e.findings[at].Execution = x.ID
	if e.findings[at].Code == "blocked" {
		e.findings[at].Output = x.restOfError()
	}
	return nil
}

// pauseBy returns the index of the finding about the pause that a run's failure has caused, -1 if there is none.
func (e *explanation) pauseBy(id string) int {
	return slices.IndexFunc(e.findings, func(f finding) bool { return f.Code == "group-failed" && f.Execution == id })
}

// leaveLineToVerdict reports whether the verdict explains a line, and then adds the command's codes for it.
func (e *explanation) leaveLineToVerdict(l line) bool {
	var v *finding
	switch x := l.blocker(); {
	case x == nil:
		return e.judged(l.isBehindIn) != nil
	case e.pauseBy(x.ID) >= 0:
	case l.hasFailed():
		if v = e.judgedRun(findings.Blocked, x.ID); v != nil {
			e.addDerived(v, finding{Code: "blocked", Execution: x.ID, Output: x.restOfError()}, "redrive")
			e.addDerived(v, finding{Code: "group-resume"}, "resume")
		}
	case l.isPoisoned():
		if v = e.judged(func(f finding) bool { return f.advises("chronos cancel " + x.ID) }); v != nil {
			e.addDerived(v, finding{Code: "blocked", Execution: x.ID, Output: x.restOfError()}, "retry")
			e.addDerived(v, finding{Code: "blocked-cancel"}, "cancel")
		}
	default:
		if v = e.judged(l.isBehindIn); v != nil {
			e.addDerived(v, finding{Code: "group-behind", Execution: x.ID}, "why")
		}
	}
	return v != nil
}

// isBehindIn reports whether a finding says that the line is behind.
func (l line) isBehindIn(f finding) bool {
	return f.Code == string(findings.GroupBehind) && f.Subject.Job == l.Job && f.Subject.Group == l.Group
}

// aboutFailedBlocker adds the findings about a line whose group a failure has paused. waiting describes the line.
func (e *explanation) aboutFailedBlocker(ctx context.Context, a *api, l line, waiting string) error {
	repair, err := a.repairOfListed(ctx, *l.blocker())
	if err != nil {
		return err
	}
	advice := repair.advice(afterFix, l.Blocker.ID, "")
	if e.programStopped { // the commands need a running program
		advice = noAdvice
	}
	e.addBlocker("blocked", advice, "%s, behind one that has failed: %s", waiting, sentence(errorText(*l.blocker())))
	if repair.run.Expired && !e.programStopped {
		e.addFinding("group-resume", groupCommand("resume", l.Job, l.Group), resumeAfterDismissal)
	}
	return nil
}

// endedAttempts returns the number of the newest attempt that has ended.
func (x run) endedAttempts() int {
	if x.Status == "running" {
		return x.Attempt - 1
	}
	return x.Attempt
}
