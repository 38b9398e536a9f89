package main

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/internal/findings"
)

// subject is what a finding of the server is about.
type subject struct {
	Node      string `json:"node,omitempty"`
	Kind      string `json:"kind,omitempty"`
	Job       string `json:"job,omitempty"`
	Group     string `json:"group,omitempty"`
	Execution string `json:"execution,omitempty"`
}

// noProgram is the first finding about a directory.
var noProgram = finding{
	Code: "stopped", Severity: string(findings.Critical), Text: "No program is running with this directory, so no job runs.", Do: "start the program",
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
	var answer struct {
		Items []struct {
			finding
			Repair string `json:"repair"`
		} `json:"items"`
	}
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
		f := item.finding
		f.Do = item.Repair
		f.Execution = f.Subject.Execution
		found = append(found, f)
	}
	return found, nil
}

// codeCell shows the code of a finding in the color of its severity.
func (f finding) codeCell() cell {
	if f.Severity == string(findings.Critical) {
		return cell{f.Code, red}
	}
	return cell{f.Code, yellow}
}
