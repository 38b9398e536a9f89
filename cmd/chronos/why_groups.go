package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// queueAgeMax is how long a due run may wait before its line counts as stuck.
const queueAgeMax = 5 * time.Minute

func (l line) isOld() bool { return time.Since(l.Since) >= queueAgeMax }

// isStuck reports whether the line needs attention. A retry or two in a group are normal work.
func (l line) isStuck() bool { return l.hasFailed() || (l.isOld() && !l.isHeld()) }

// aboutLinesOfJob adds the findings of "chronos why" about the lines of the job.
func (e *explanation) aboutLinesOfJob(ctx context.Context, a *api) error {
	if e.job.State.Buffered == 0 {
		return nil
	}
	notable, _, err := a.notableLines(ctx, e.job.ID, func(l line) bool { return l.isPoisoned() || l.isStuck() })
	e.aboutLines(notable)
	return err
}

// aboutLineOfRun adds a finding about what blocks a run, if the run waits in one of the oldest lines of its job.
func (e *explanation) aboutLineOfRun(ctx context.Context, a *api, x run) error {
	if x.Waiting != "overlap" {
		return nil
	}
	lines, err := a.lines(ctx, x.Job, true, pageMax)
	e.aboutLines(slices.DeleteFunc(lines, func(l line) bool { return l.Group != x.Group || l.Node != "" || l.isHeld() }))
	return err
}

func (e *explanation) aboutLines(lines []line) {
	for _, l := range firstLines(lines) {
		e.aboutLine(l)
	}
	if others := len(lines) - linesShown; others > 0 {
		e.addFinding("more-blocked", "chronos runs --status pending", "Runs are also held up in at least %s.", plural(others, "other group"))
	}
}

// aboutLine names the run that a line waits for, and the commands that let the line go on.
func (e *explanation) aboutLine(l line) {
	where := "job " + l.Job
	if l.Group != "" {
		where = fmt.Sprintf("group %q of %s", l.Group, l.Job)
	}
	text := fmt.Sprintf("In %s, %s waiting, the oldest for %s", where, runsAre(count{N: l.Backlog}), shortDuration(time.Since(l.Since)))
	x := l.Blocker
	if x == nil {
		e.addFinding("group-behind", "chronos why "+l.Job, "%s.", text)
		return
	}
	said := slices.IndexFunc(e.findings, func(f finding) bool { return f.Code == "group-failed" && f.Execution == x.ID })
	if said >= 0 {
		e.findings[said].Text += fmt.Sprintf(" Until then, %s waiting.", runsAre(count{N: l.Backlog}))
		return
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
		e.addBlocker("blocked", advice("fix the cause, then: chronos redrive"), "%s, behind one that has failed: %s", text, sentence(errorText(*x)))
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
}

// endedAttempts returns the number of the newest attempt that has ended.
func (x run) endedAttempts() int {
	if x.Status == "running" {
		return x.Attempt - 1
	}
	return x.Attempt
}
