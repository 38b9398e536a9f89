//go:build campaign

package upgrade

import (
	"slices"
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
	if c.Theme != story.Subscriptions {
		return
	}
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

func unfinishedWorkSharesNoSuccess(c story.Case) {
	if c.Theme != story.Reconnects {
		return
	}
	hasBegun := map[string]bool{}
	for was := range c.Runs() {
		i := slices.IndexFunc(was.Calls, func(call story.Call) bool { return call.Payload == story.SecondAccount })
		if i >= 0 && !hasBegun[was.Group()] {
			was.Calls[i].Previous = story.None
			hasBegun[was.Group()] = true
		}
	}
	for _, booked := range c.Events(story.Enqueue) {
		c.Was.Runs[story.RunID(booked.Items[0].Name)].Calls[0].Previous = story.None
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
	if c.Job.Retention.Age == 0 {
		return
	}
	retentionRuns := lastStart(c) + time.Hour
	results := resultsDuringPause(c)
	if i := slices.IndexFunc(results, func(r *story.Run) bool { return r.Due() > retentionRuns }); i >= 0 {
		keepResults(c, results[i:]) // the old record takes no further results
		results = results[:i]
	}
	record := keepResults(c, results)
	if record != nil && results[len(results)-1].Due() < retentionRuns-c.Job.Retention.Age {
		record.Kept = nil
	}
}
