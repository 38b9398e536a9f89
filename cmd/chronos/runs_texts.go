package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// lastAttempt returns the newest attempt that has ended, or the zero attempt.
func (x run) lastAttempt() apijson.Attempt {
	if len(x.Attempts) == 0 {
		return apijson.Attempt{}
	}
	return x.Attempts[len(x.Attempts)-1]
}

// wasInterrupted reports whether the end of a process has cut off the newest attempt of an unfinished run, given
// that no program runs now.
func wasInterrupted(x run) bool {
	return x.Status == "running" || (!x.Final && wasCutOff(x.lastAttempt()))
}

func wasCutOff(a apijson.Attempt) bool { return a.Status == "lost" || a.Reason == "shutdown" }

// awaitsRetry reports whether "chronos retry" would end the wait of a run.
func (x run) awaitsRetry() bool {
	return x.Waiting == "instant" && !x.Sleeping && len(x.Attempts) > 0 && x.ReadyAt.After(time.Now())
}

// attemptDuration formats how long the newest attempt of a run took, or has been running. It returns
// "" if that is not known. Earlier attempts do not count, because a user may repeat a failed run
// days later.
func attemptDuration(x run) string {
	if x.Status == "running" {
		return "≤" + runningAtMost(x)
	}
	last := x.lastAttempt()
	if last.Started.IsZero() || last.Ended.IsZero() || last.Status == "lost" { // the end of a lost one is when that was noticed
		return ""
	}
	return shortDuration(last.Ended.Sub(last.Started))
}

// runningAtMost formats how long ago an attempt was allowed to start. It may have waited for a node or a slot since:
// the scheduler learns its real start only at its end.
func runningAtMost(x run) string { return shortDuration(time.Since(x.ReadyAt)) }

// reasonOf says in a few words why a run has its status: its error, what it waits for, or the reason
// that the scheduler gives. Failing that, it says what started a run outside the schedule, such as
// "trigger". Error belongs to the newest attempt that has ended, so it explains only some statuses.
func reasonOf(x run) string {
	switch {
	case x.Dismissed:
		x.Dismissed = false
		dismissal := strings.TrimSuffix("dismissed by "+x.DismissedBy, " by ")
		return strings.TrimSuffix(dismissal+": "+reasonOf(x), ": ")
	case x.Status == "pending":
		return pendingText(x)
	case x.Status == "running" && (x.Attempt > 1 || x.CallSize > 0):
		return fmt.Sprintf("attempt %d%s", x.Attempt, inCallText(x.CallSize))
	case x.Status == "interrupted":
		return "starts again with the program"
	case x.Status == "lost" && (x.Reason == "" || x.Reason == "shutdown"):
		return "its process ended"
	case x.Reason == "replaced" && isAmong(x.Status, unsuccessful):
		return strings.TrimSuffix("replaced since: "+firstLine(x.Error), ": ")
	case x.Reason == "expired" && x.Error != "":
		return "expired: " + firstLine(x.Error)
	case x.Error != "" && x.Status != "lost" && isAmong(x.Status, unsuccessful):
		return firstLine(x.Error)
	case x.Missing != "": // what the run needs, such as `handler "report"`
		return "no node has " + x.Missing
	case x.Reason == "overlap" && x.Status != "skipped":
		return "a newer run took its place"
	case x.Reason == "request" && x.CanceledBy != "" && x.Final:
		return x.CanceledBy + " asked"
	case x.Reason != "" && x.Status != "running":
		text := cmp.Or(shortReasons[x.Reason], strings.ReplaceAll(string(x.Reason), "_", " "))
		if x.isOfGroupSchedule() {
			text = cmp.Or(groupScheduleReasons[x.Reason], text)
		}
		if x.Count > 1 {
			text = fmt.Sprintf("%s times: %s", countText(apijson.Count{Count: x.Count, IsFloor: x.CountIsFloor}), text)
		}
		return text
	case x.Origin != "schedule":
		return string(x.Origin)
	}
	return ""
}

// pendingText says what a pending run waits for.
func pendingText(x run) string {
	x = x.withWaitOfCall()
	switch {
	case x.Missing != "":
		return "no node has " + x.Missing
	case x.isFilling():
		return "waits for " + fillingText(x)
	case x.Sleeping, x.isInWait():
		return sleepText(x)
	case x.Waiting == "instant" && x.Error != "":
		return "retry " + dueText(x.ReadyAt) + ": " + firstLine(x.Error)
	case x.Waiting == "instant":
		return dueText(x.ReadyAt)
	case x.Waiting == "overlap" && x.Group != "":
		return "waits for its turn in its group"
	}
	return "waits for " + cmp.Or(waitsFor[x.Waiting], "its start")
}

// dueText says when something is due. That is no promise of a start: a pause may hold it.
func dueText(at time.Time) string { return "due " + fromNow(at) }

// shortReasons has a few words for the reasons of the API. "chronos why" has a sentence.
var shortReasons = map[chronos.Reason]string{
	"overlap": "earlier run unfinished", "paused": "job was paused", "deadline": "could not start in time", "expired": "expired", "window": "missed too long ago",
	"catch_up": "left out by the misfire policy", "catch_up_max": "too many were missed", "buffer": "too many were waiting", "edit": "job was changed",
	"node": "no node for it", "restore": "backup was restored", "request": "somebody asked", "zone": "time zone has changed",
	"deleted": "job was deleted", "max_lost": "too many attempts lost", "depth": "too many jobs in a row", "replaced": "a newer trigger replaced it",
	"max_runs": "MaxRuns leaves the new schedule no run",
	"stuck":    "handler did not return", "shutdown": "its process stopped",
}

var waitsFor = map[chronos.Waiting]string{
	"room": "capacity", "overlap": "an earlier run", "paused": "the end of the pause", "key": "a slot of its concurrency key",
	"group_rate": "the rate of its group", apijson.WaitingBatch: "its call",
}

// subjectOf names a run in a sentence. A trigger is known by the time that it is for, and by its group.
func (c *command) subjectOf(x run) string {
	text := "run of " + c.formatTime(x.Due)
	if !x.At.IsZero() {
		text = "trigger for " + c.formatTime(x.At)
	}
	if x.Group != "" {
		text += fmt.Sprintf(" in group %q", x.Group)
	}
	return text
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return strings.TrimSpace(line)
}
