package main

import (
	"context"
	"net/url"
	"slices"
	"strings"
)

// afterFailureSuffix ends the ID of each job that TypedJob.AfterFailure defines. A hash may shorten the part before it.
const afterFailureSuffix = "/AfterFailure"

// aboutFailedRun has the codes of the command's findings whose Execution may have failed for good, or have come too late.
// A dismissed run has its status as the code.
var aboutFailedRun = slices.Concat(unsuccessful, []string{"missed", "canceled", "group-failed", "blocked"})

// aboutAfterFailure adds a finding for each call of AfterFailure that acts on a failure of the earlier findings.
func (e *explanation) aboutAfterFailure(ctx context.Context, a *api) error {
	var failures []string
	for _, f := range e.findings {
		if f.Execution != "" && slices.Contains(aboutFailedRun, f.Code) && !slices.Contains(failures, f.Execution) {
			failures = append(failures, f.Execution)
		}
	}
	for _, id := range failures {
		followers := a.list(ctx, "/executions/"+escaped(id)+":followers", url.Values{}, 0, nil)
		err := eachItem(followers, func(x run) error {
			if strings.HasSuffix(x.Job, afterFailureSuffix) {
				e.aboutCall(id, x)
			}
			return nil
		})
		if err != nil && !isNotFound(err) { // retention may have removed the failure since
			return err
		}
	}
	return nil
}

// aboutCall says how the call of AfterFailure for a failure stands.
func (e *explanation) aboutCall(failureID string, call run) {
	e.addFinding("after-failure", "chronos why "+call.ID, "The call of AfterFailure for %s %s", failureID, sentence(standingOf(call)))
	e.findings[len(e.findings)-1].Execution = call.ID
}

// standingOf says how a run stands. It follows the subject of a sentence.
func standingOf(x run) string {
	switch {
	case x.Status == "succeeded":
		return "has succeeded"
	case x.Status == "running":
		return "is running"
	case !x.Final:
		return "is unfinished: " + reasonOf(x)
	case x.Status == "failed":
		return "has failed: " + reasonOf(x)
	}
	return "has ended as " + string(x.Status) + ": " + reasonOf(x)
}
