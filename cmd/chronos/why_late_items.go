package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
)

// An item that could not start in time has not failed, so the server has a finding only if a job loses many. But the
// person who asks for one customer's mail needs to hear of that one item.

const (
	lateItemsRead  = 100 // of each status
	lateItemsShown = 3
)

// isLateItem reports whether Chronos has given up a trigger because of Expires or StartDeadline, without a failure.
func (x run) isLateItem() bool {
	isGivenUp := x.Status == "missed" || x.Status == "canceled"
	return x.Origin == "trigger" && isGivenUp && (x.Reason == "expired" || x.Reason == "deadline")
}

// lateItems are the late items of a job or group that nobody has dismissed.
type lateItems struct {
	runs    []run // newest first
	isFloor bool  // there may be older ones
}

// readLateItems reads each status on its own, so that many canceled items hide no missed one.
func (a *api) readLateItems(ctx context.Context, scope url.Values) (late lateItems, err error) {
	for _, status := range []string{"missed", "canceled"} {
		found, err := a.runs(ctx, with(with(unrepaired(scope), "origin", "trigger"), "status", status), lateItemsRead)
		if err != nil {
			return late, err
		}
		late.isFloor = late.isFloor || len(found) == lateItemsRead
		late.runs = append(late.runs, slices.DeleteFunc(found, func(x run) bool { return !x.isLateItem() })...)
	}
	slices.SortStableFunc(late.runs, func(a, b run) int { return b.Due.Compare(a.Due) })
	return late, nil
}

// aboutLateItems adds a finding that names the newest late items by time, group, key and ID.
func (e *explanation) aboutLateItems(late lateItems) {
	if len(late.runs) == 0 {
		return
	}
	subject := fmt.Sprintf("%d items were", len(late.runs))
	if len(late.runs) == 1 {
		subject = "1 item was"
	}
	if late.isFloor {
		subject = "At least " + subject
	}
	newest := late.runs[0]
	e.addFinding(string(newest.Status), e.lateItemsCommand(late), "%s given up, because it was too late to run.", subject)
	added := &e.findings[len(e.findings)-1]
	added.Execution = newest.ID
	for _, x := range late.runs[:min(len(late.runs), lateItemsShown)] {
		text := e.command.subjectOf(x)
		if x.Key != "" {
			text += fmt.Sprintf(", key %q", x.Key)
		}
		text += ": " + notRunReasons[x.Reason]
		if wasCutOff(x.lastAttempt()) {
			text += ", after an attempt was interrupted"
		}
		added.Output = append(added.Output, text, "  "+escapeUnprintable(x.ID))
	}
}

// lateItemsCommand returns the command that lists the late items.
func (e *explanation) lateItemsCommand(late lateItems) string {
	command := "chronos runs " + e.job.ID
	if e.group != "" {
		command = groupCommand("runs", e.job.ID, e.group)
	}
	command += " --origin trigger --status missed"
	if slices.ContainsFunc(late.runs, func(x run) bool { return x.Status == "canceled" }) {
		command += " --status canceled"
	}
	return command + " --verbose"
}

// lateItemText says why Chronos has given up a late item. It follows the subject of a sentence.
func lateItemText(x run) string {
	text := "was given up, because it had expired: no attempt starts later than Job.Expires allows."
	if x.Reason == "deadline" {
		text = "was given up, because it could not start within Job.StartDeadline."
	}
	if wasCutOff(x.lastAttempt()) {
		text += " An attempt was interrupted before, and may have done the work."
	}
	return text
}

// expiryNote returns a sentence, with a leading space, if Expires has ended the attempts of a failed run.
func expiryNote(x run) string {
	if x.Reason != "expired" {
		return ""
	}
	return " A further attempt would have started after the job's Expires."
}
