package main

import (
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/findings"
)

// Red means an alarm: only what a critical finding is about gets that color.

// tone returns the color of a finding's severity. The list has no color.
func (f finding) tone() tone {
	switch {
	case f.Severity == string(findings.Critical):
		return red
	case f.OnList:
		return plain
	}
	return yellow
}

// toneOfFirst returns the color of the most urgent finding that meets a condition, and no color if there is none.
func toneOfFirst(found []finding, applies func(finding) bool) tone {
	if at := slices.IndexFunc(found, applies); at >= 0 {
		return found[at].tone()
	}
	return plain
}

// isAboutKindOf reports whether a finding is about the whole kind of a job.
func (f finding) isAboutKindOf(j job) bool {
	return f.Subject.Job == "" && f.Subject.Kind != "" && f.Subject.Kind == j.State.Kind
}

func (j job) hasAlarmOff() bool { return j.Definition.Labels[chronos.AlarmLabel] == findings.AlarmOff }

// aboutAlarmLabel adds a finding if the job's owner has turned its alarm off.
func (e *explanation) aboutAlarmLabel() {
	if !e.job.hasAlarmOff() {
		return
	}
	outage := "SucceedWithin, and the troubles that are always critical, still raise one."
	if e.job.Definition.SucceedWithin == 0 {
		outage = "It has no SucceedWithin, so not even a total outage raises one."
	}
	e.addFinding("alarm-off", noAdvice, "It has the label %s=off, so it raises no alarm if it stops, loses much of its work or falls behind. %s", chronos.AlarmLabel, outage)
}
