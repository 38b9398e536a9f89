//go:build campaign

package upgrade

import (
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// These functions turn what the release of feature level 7 does into what later ones do. The table intended has their reasons.

func prefetchedShowsAsRunning(c story.Case) {
	for was := range c.Runs() {
		if c.Theme == story.Burst && len(was.Calls) > 0 && was.Calls[0].Shown == chronos.StatusPending {
			was.Calls[0].Shown = chronos.StatusRunning
		}
	}
}

func killUsesUpAttempt(c story.Case) {
	if c.Theme != story.Burst {
		return
	}
	for was, is := range c.Runs() {
		// No program can tell which items were prefetched.
		if last := was.LastCall(); last.Began > timeOf(c, story.Kill) && last.Attempt == 1 && is.LastCall().Attempt == 2 {
			was.Calls[len(was.Calls)-1].Attempt++
			was.Record.Attempt++
		}
	}
}

func suspectsWaitBriefly(c story.Case) {
	if c.Theme != story.Long || len(c.Events(story.Kill)) != 2 {
		return
	}
	for was, is := range c.Runs() {
		hasWaited := len(was.Calls) == 3 && was.Calls[2].Began >= lastStart(c)+c.Takes
		if began := is.LastCall().Began; hasWaited && isWithin(began, lastStart(c), 3*time.Minute) {
			was.Calls[2].Began = began
		}
	}
}

func deadlineNeedsFailure(c story.Case) {
	for was := range c.Runs() {
		if c.Theme == story.Long && was.Record.Reason == chronos.ReasonDeadline && len(was.Calls) == 1 && isCutShort(was.Calls[0]) {
			addCall(was, lastStart(c), was.Calls[0].Payload, "")
		}
	}
}

func isCutShort(call story.Call) bool {
	return call.Error == story.Killed || call.Error == story.Interrupted
}

func storedErrorKeepsType(c story.Case) {
	for was := range c.Runs() {
		if c.Work == story.Voucher && len(was.Calls) == 2 && was.Calls[1].Error == story.Declined {
			was.Calls[1].Error = ""
			was.Calls[1].Effects = []string{"ship"}
			was.Record.Status = chronos.StatusSucceeded
		}
	}
}

func startedRunKeepsPayload(c story.Case) {
	if c.Theme != story.Edits && c.Theme != story.Reconnects {
		return
	}
	for was := range c.Runs() {
		hasStep := false
		for i := 1; i < len(was.Calls); i++ {
			before := was.Calls[i-1]
			hasStep = hasStep || len(before.Effects) > 0
			if hasStep && (before.Error == story.Sleeping || isCutShort(before)) {
				was.Calls[i].Payload = before.Payload
			}
		}
	}
}

func startingNowRuns(c story.Case) {
	for _, e := range c.Events(story.Schedule) {
		first := slices.IndexFunc(c.Was.Answers, func(a story.Answer) bool { return a.Action == story.Schedule && a.Group == e.Group })
		if answer := &c.Was.Answers[first]; e.StartsNow && answer.At == e.At {
			answer.NextDue = e.At
			was := &story.Run{Record: story.Record{Group: e.Group, Due: e.At}}
			c.Was.Runs[story.DueID(e.Group, e.At)] = was
			addCall(was, e.At, e.Payload, "")
		}
	}
}

func redriveRunsSkipped(c story.Case) {
	for first := range c.Runs() {
		if first.Record.Reason != chronos.ReasonPaused || hasLeftSince(c, first) || !acceptRedrive(first) {
			continue
		}
		state := c.Was.States[first.Group()]
		redrive := first.Redrives[0]
		newest := newestSuccess(c, first.Group())
		for was, is := range c.Runs() {
			switch {
			case was.Group() != first.Group() || !isWithin(was.Due(), first.Due(), redrive.Spans):
			case state.Paused:
				was.Record = story.Record{Group: was.Group(), Due: was.Due(), Status: chronos.StatusPending}
			case isWithin(is.LastCall().Began, redrive.At, time.Second): // they run one by one
				addCall(was, is.LastCall().Began, state.Payload, "")
				if newest > was.Due() { // a group gets its newest success, even for an earlier due time
					was.Calls[0].Previous = story.DueID(was.Group(), newest)
				}
			}
		}
	}
}

// newestSuccess returns the last due time at which a group has succeeded.
func newestSuccess(c story.Case, group string) (due time.Duration) {
	for was := range c.Runs() {
		if was.Group() == group && was.Record.Status == chronos.StatusSucceeded {
			due = was.Due()
		}
	}
	return due
}

// hasLeftSince reports whether the schedule of a run was removed after its due time.
func hasLeftSince(c story.Case, run *story.Run) bool {
	return slices.ContainsFunc(c.Events(story.Unschedule), func(e story.Event) bool { return e.Group == run.Group() && e.At > run.Due() })
}

// acceptRedrive lets the only redrive of a run succeed, and reports whether it was refused.
func acceptRedrive(run *story.Run) bool {
	if len(run.Redrives) != 1 || run.Redrives[0].Error != story.Conflict {
		return false
	}
	run.Redrives[0].Error = ""
	run.Redrives[0].Runs = []story.RunID{story.DueID(run.Group(), run.Due())}
	return true
}

func redriveOutlastsSchedule(c story.Case) {
	for was := range c.Runs() {
		if was.Record.Status != chronos.StatusFailed || !hasLeftSince(c, was) || !acceptRedrive(was) {
			continue
		}
		addCall(was, was.Redrives[0].At, was.LastCall().Payload, "")
		was.Record.RedrivenBy = c.Events(story.Redrive)[0].Actor
		delete(c.Was.States, was.Group()) // the redrive ends the pause of PauseGroupOnFailure
		return                            // the group is busy, and refuses further redrives
	}
}

func customersFailOnce(c story.Case) {
	if c.Theme != story.Failures || !c.Was.States[""].Paused {
		return
	}
	failures := map[string]story.Class{}
	for was := range c.Runs() {
		if was.Record.Status == chronos.StatusFailed {
			failures[was.Group()] = story.Broken
		}
	}
	if len(failures) >= c.Job.PauseAfterFailures {
		return
	}
	for was := range c.Runs() {
		if was.Record.Reason == chronos.ReasonPaused {
			addCall(was, was.Due(), c.Was.States[was.Group()].Payload, failures[was.Group()])
		}
	}
	c.Was.States[""] = story.State{}
	for _, e := range c.Events(story.Schedule) {
		state := c.Was.States[e.Group]
		state.Paused = false
		state.NextDue = c.Story.Lasts.Truncate(e.Every) + e.Every
		c.Was.States[e.Group] = state
	}
}

func owedFailuresStay(c story.Case) {
	if c.Job.Misfire != chronos.MisfireAll || c.Job.Retention.Count == 0 {
		return
	}
	for was := range c.Runs() {
		if was.Record.Status == "" && was.LastCall().Error == story.Broken {
			was.Record = story.Record{Due: was.Due(), Status: chronos.StatusFailed, Attempt: len(was.Calls)}
		}
	}
}

func owedDueTimesStay(c story.Case) {
	if c.Theme != story.History || c.Job.Misfire != chronos.MisfireAll {
		return
	}
	skipBetween(c, timeOf(c, story.Pause, story.Hold), timeOf(c, story.Resume))
}

func pausedFollowerKeepsResults(c story.Case) {
	if c.Job.Retention.Age == 0 {
		keepResults(c, resultsDuringPause(c))
	}
}

func returningJobKeepsKeys(c story.Case) {
	if c.Theme != story.Switched || len(c.Events(story.Enqueue)) == 0 {
		return
	}
	repeat := &c.Was.Answers[len(c.Was.Answers)-1]
	delete(c.Was.Runs, repeat.Runs[0])
	repeat.Runs = c.Was.Answers[0].Runs
	repeat.Duplicates = 1
}

func returningJobKeepsPause(c story.Case) {
	if pauses := c.Events(story.Pause); c.Theme == story.Switched && len(pauses) > 0 {
		pauseFrom(c, pauses[0].At, pauses[0].Actor)
	}
}

// pauseFrom pauses a job until it is resumed, or the story ends.
func pauseFrom(c story.Case, from time.Duration, actor string) {
	if len(c.Events(story.Resume)) > 0 {
		skipBetween(c, from, timeOf(c, story.Resume))
		return
	}
	maps.DeleteFunc(c.Was.Runs, func(_ story.RunID, run *story.Run) bool { return run.Due() > max(from, lastStart(c)) }) // only Resume records them
	c.Was.States[""] = story.State{Paused: true, PausedBy: actor, Schedule: c.Was.States[""].Schedule}
}

func returningJobKeepsSuccess(c story.Case) {
	if c.Theme != story.Switched {
		return
	}
	for was := range c.Runs() {
		if was.Due() > lastStart(c) && was.LastCall().Previous == story.None {
			was.Calls[0].Previous = story.Newest
		}
	}
}
