package main

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
)

const noProgramCode findings.Code = "stopped"

// noProgram is the first finding about a directory.
var noProgram = finding{
	Code: string(noProgramCode), Severity: string(findings.Critical), Text: "No program is running with this directory, so no job runs.", Do: "start the program",
}

// storedTroubles are the findings that hold for a directory. The others describe its copy, which has another disk, no
// cluster and no handlers, and whose attempts only seem to run.
var storedTroubles = []findings.Code{
	findings.Restored, findings.RestoreHeld, findings.RestoreLeftOut, findings.PausedByFailure, findings.Blocked, findings.AttemptsFailing,
	findings.Failing, findings.Overdue, findings.Dropped, findings.Slower, findings.Paused, findings.GroupsPaused,
	findings.Stalled, findings.Overloaded,
}

// findings returns the server's findings, most urgent first.
func (a *api) findings(ctx context.Context) ([]finding, error) { return a.findingsAt(ctx, "/findings") }

func (a *api) findingsAt(ctx context.Context, path string) ([]finding, error) {
	var answer apijson.Findings
	if err := a.get(ctx, path, &answer); err != nil {
		return nil, err
	}
	found := []finding{}
	if a.programStopped {
		found = append(found, noProgram)
	}
	for _, item := range answer.Items {
		if a.programStopped && !slices.Contains(storedTroubles, findings.Code(item.Code)) {
			continue
		}
		found = append(found, finding{
			Code: item.Code, Text: item.Text, Do: item.Repair, Execution: item.Subject.Execution,
			Severity: item.Severity, OnList: item.OnList, Subject: item.Subject, Since: item.Since, Error: item.Error,
		})
	}
	return found, nil
}

// splitList separates the findings that need attention now from the entries of the list.
func splitList(found []finding) (urgent, list []finding) {
	for _, f := range found {
		if f.OnList {
			list = append(list, f)
		} else {
			urgent = append(urgent, f)
		}
	}
	return urgent, list
}

// printVerdict prints what needs attention, and the list below that.
func (c *command) printVerdict(found []finding) error {
	if len(found) == 0 {
		return c.say("\nNothing needs attention.")
	}
	urgent, list := splitList(found)
	if err := c.say(""); err != nil {
		return err
	}
	if err := c.printFindings(markUrgency(urgent)); err != nil || len(list) == 0 {
		return err
	}
	opening := "No alarm. "
	if len(urgent) > 0 {
		opening = "\n"
	}
	noun := "entries"
	if len(list) == 1 {
		noun = "entry"
	}
	if err := c.say(opening+"%d %s on the list.", len(list), noun); err != nil {
		return err
	}
	return c.printFindings(list)
}
