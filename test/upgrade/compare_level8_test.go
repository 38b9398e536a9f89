//go:build campaign

package upgrade

import (
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// These functions turn what the release of feature level 8 does into what later ones do. The table intended has their reasons.

func redriveKeepsSteps(c story.Case) {
	for was := range c.Runs() {
		if c.Theme != story.Orders || len(was.Redrives) == 0 {
			continue
		}
		// Each repeated step had a further call, without a delay.
		was.Calls = slices.CompactFunc(was.Calls, func(a, b story.Call) bool { return a.Began == b.Began && a.Began >= was.Redrives[0].At })
		if last := was.LastCall(); last.Error == story.Unpaid && was.Record.Status == chronos.StatusSucceeded {
			was.Record.Status = chronos.StatusFailed
			for retry := range c.Job.Retry.MaxAttempts - 1 {
				last.Began += c.Job.Retry.Initial << retry
				was.Calls = append(was.Calls, last)
			}
		}
		for i := range was.Calls {
			was.Calls[i].Attempt = i + 1
		}
		was.Record.Attempt = len(was.Calls)
	}
}

func failedRunTakesEdit(c story.Case) {
	for was := range c.Runs() {
		for i := 1; i < len(was.Calls); i++ {
			call := &was.Calls[i]
			edited := payloadAt(c, call.Group, call.Began)
			if was.Calls[i-1].Error != story.BadAddress || call.Payload == edited {
				continue
			}
			call.Payload = edited
			call.Effects = []string{"invoice"}
			call.Error = ""
			was.Calls = was.Calls[:i+1]
			was.Redrives = slices.DeleteFunc(was.Redrives, func(a story.Answer) bool { return a.At > call.Began })
			was.Record.Status = chronos.StatusSucceeded
			was.Record.Attempt = call.Attempt
		}
	}
}

// payloadAt returns the payload that the schedule of a group has at a time.
func payloadAt(c story.Case, group string, at time.Duration) (payload string) {
	for _, e := range c.Events(story.Schedule) {
		if e.Group == group && e.At < at {
			payload = e.Payload
		}
	}
	return payload
}

func newScheduleHasNoSuccess(c story.Case) {
	for _, left := range c.Events(story.Unschedule) {
		var first *story.Call
		hadSuccess := false
		for was := range c.Runs() {
			switch {
			case was.Group() != left.Group || len(was.Calls) == 0:
			case was.Due() < left.At:
				hadSuccess = hadSuccess || was.Record.Status == chronos.StatusSucceeded
			case first == nil || was.Calls[0].Began < first.Began:
				first = &was.Calls[0]
			}
		}
		if hadSuccess && first != nil {
			first.Previous = story.None
		}
	}
}

func absenceIsAPause(c story.Case) {
	if c.Theme == story.Switched {
		skipBetween(c, c.Events(story.Kill, story.Stop)[0].Up(), lastStart(c))
	}
}

func returnForgivesFailures(c story.Case) {
	if c.Theme != story.Switched || c.Was.States[""].PausedBy != "chronos" {
		return
	}
	failure := story.Broken
	if timeOf(c, story.Mend) < lastStart(c) {
		failure = ""
	}
	due := lastStart(c).Truncate(c.Every) + c.Every
	for runs := 1; due < c.Story.Lasts; runs++ {
		was := &story.Run{Record: story.Record{Due: due}}
		c.Was.Runs[story.DueID("", due)] = was
		addCall(was, due, story.JobPayload, failure)
		if failure != "" && runs == c.Job.PauseAfterFailures {
			return
		}
		due += c.Every
	}
	c.Was.States[""] = story.State{Schedule: c.Was.States[""].Schedule, NextDue: due}
}

func keptResultsExpire(c story.Case) {
	if c.Theme != story.Follower || c.Job.Retention.Age == 0 {
		return
	}
	retentionRuns := lastStart(c) + time.Hour
	cutoff := retentionRuns - c.Job.Retention.Age
	record := resultsOfPause(c, cutoff)
	if record == nil || len(record.Kept) == 0 {
		return
	}
	if i := slices.IndexFunc(record.Kept, func(result string) bool { return dueOf(result) > retentionRuns }); i > 0 {
		later := *record // the old record takes no further results
		later.Due = dueOf(record.Kept[i]) + c.Takes
		later.Kept = record.Kept[i:]
		later.Parents -= i
		c.Was.Runs[story.DueID("", later.Due)] = &story.Run{Record: later}
		record.Kept = record.Kept[:i]
		record.Parents = i
	}
	if dueOf(record.Kept[len(record.Kept)-1]) < cutoff {
		record.Kept = nil
	}
}

// resultsOfPause returns the earlier release's record of a follower's pause, or nil. The release of level 7 has only the
// number of the results, and only until the age limit, so the rest comes from the later release.
func resultsOfPause(c story.Case, cutoff time.Duration) (record *story.Record) {
	var kept []string
	for was, is := range c.Runs() {
		if is.Record.Reason != chronos.ReasonPaused {
			continue
		}
		kept = append(kept, is.Record.Kept...)
		if record == nil && was.Record.Status == "" && is.Due() < cutoff {
			was.Record = story.Record{Due: is.Due(), Status: chronos.StatusSkipped, Reason: chronos.ReasonPaused, Parents: is.Record.Parents}
		}
		if was.Record.Reason == chronos.ReasonPaused {
			record = &was.Record
		}
	}
	if record != nil && record.Kept == nil && len(kept) == record.Parents {
		record.Kept = kept
	}
	return record
}

// dueOf returns the due time in an element of Record.Kept, such as "due 5m0s succeeded".
func dueOf(result string) time.Duration {
	text, _, _ := strings.Cut(strings.TrimPrefix(result, "due "), " ")
	due, _ := time.ParseDuration(text) // any other text shows as a difference
	return due
}
