//go:build campaign

package upgrade

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// These functions are about holidays and changes of plan. The table intended has their reasons.

func holidayIsNotOwed(c story.Case) {
	if c.Theme != story.Subscriptions || len(c.Events(story.Repair)) == 0 {
		return
	}
	for was := range c.Runs() {
		pause, isPaused := pauseAt(c, was.Group(), was.Due())
		if isPaused && pause.Actor != "" && (isRepaired(c, was) || was.Record.Status == chronos.StatusPending) {
			keepCalls(was, 0, chronos.StatusSkipped, chronos.ReasonPaused)
			lastAnswer(c).Count--
			lineUpRepairs(c, was.Group())
		}
	}
}

// pauseAt returns the event that keeps a group paused at a time, or with "" the job.
func pauseAt(c story.Case, group string, at time.Duration) (last story.Event, isPaused bool) {
	for _, e := range c.Events(story.Pause, story.Resume) {
		if e.Group == group && e.At <= at {
			last = e
		}
	}
	return last, last.Action == story.Pause
}

func lastAnswer(c story.Case) *story.Answer { return &c.Was.Answers[len(c.Was.Answers)-1] }

func isRepaired(c story.Case, run *story.Run) bool {
	return run.LastCall().Began >= timeOf(c, story.Repair)
}

// lineUpRepairs lets the runs that the repair gives a group begin one after the other.
func lineUpRepairs(c story.Case, group string) {
	begins := timeOf(c, story.Repair)
	for was := range c.Runs() {
		if was.Group() == group && isRepaired(c, was) {
			was.Calls[0].Began = begins.Truncate(time.Millisecond)
			begins += c.Takes + story.Skew(story.DueID(group, was.Due()))
		}
	}
}

// owedStarts returns the changes to a plan that starts at once, if the job needs each run.
func owedStarts(c story.Case) []story.Event {
	return slices.DeleteFunc(c.Events(story.Schedule), func(e story.Event) bool {
		return !e.StartsNow || payloadAt(c, e.Group, e.At) == "" || c.Job.Misfire != chronos.MisfireAll || meetsOldPlan(c, e)
	})
}

// meetsOldPlan reports whether a plan changes exactly at one of its due times. That time has a record in both releases.
func meetsOldPlan(c story.Case, change story.Event) bool {
	var old story.Event
	for _, e := range c.Events(story.Schedule) {
		if e.Group == change.Group && e.At < change.At {
			old = e
		}
	}
	return old.StartsNow && (change.At-old.At)%old.Every == 0
}

func startOfPlanIsRecorded(c story.Case) {
	for _, e := range owedStarts(c) {
		record := story.Record{Group: e.Group, Due: e.At, Status: chronos.StatusMissed, Reason: chronos.ReasonEdit}
		if _, isPaused := pauseAt(c, "", e.At); isPaused {
			record.Status = chronos.StatusSkipped
			record.Reason = chronos.ReasonPaused
		}
		c.Was.Runs[story.DueID(e.Group, e.At)] = &story.Run{Record: record}
	}
}

func startOfPlanIsOwed(c story.Case) {
	if len(c.Events(story.Repair)) == 0 {
		return
	}
	for _, e := range owedStarts(c) {
		was := c.Was.Runs[story.DueID(e.Group, e.At)]
		addCall(was, timeOf(c, story.Repair), e.Payload, "")
		for later := range c.Runs() { // a group gets its newest success, even for an earlier due time
			if later.Group() == e.Group && later.Due() > e.At && len(later.Calls) > 0 && !isRepaired(c, later) {
				was.Calls[0].Previous = story.DueID(e.Group, later.Due())
			}
		}
		lastAnswer(c).Count++
		lineUpRepairs(c, e.Group)
	}
}

func lackOfRunsIsRecorded(c story.Case) {
	expectsRuns := c.Theme == story.Plans || c.Theme == story.Spent && c.Job.Misfire == chronos.MisfireAll
	if expectsRuns && c.Job.MaxRuns == 1 {
		record := lackOfRuns(c)
		c.Was.Runs[story.DueID(record.Group, record.Due)] = &story.Run{Record: record}
	}
}

func ownLackOfRunsNeedsMisfireAll(c story.Case) {
	if c.Theme == story.Spent && c.Job.MaxRuns == 1 && c.Job.Misfire != chronos.MisfireAll {
		delete(c.Was.Runs, story.DueID("", lackOfRuns(c).Due))
	}
}

// lackOfRuns returns the record which says that MaxRuns leaves the second schedule without a run.
func lackOfRuns(c story.Case) story.Record {
	change := c.Events(story.Schedule)[1]
	justBefore := change.At - time.Millisecond
	return story.Record{Group: change.Group, Due: justBefore, Status: chronos.StatusDropped, Reason: chronos.ReasonMaxRuns}
}

func shorterDelayKeepsRun(c story.Case) {
	edits := c.Events(story.Schedule)
	if c.Theme != story.Plans || !edits[0].IsDelay {
		return
	}
	change := edits[1]
	postponed := change.At + change.Every
	kept := edits[0].At + edits[0].Every
	if postponed <= kept {
		return
	}
	delete(c.Was.Runs, story.DueID(change.Group, postponed))
	run := &story.Run{Record: story.Record{Group: change.Group, Due: kept}}
	addCall(run, kept, change.Payload, "")
	c.Was.Runs[story.DueID(change.Group, kept)] = run
	lastAnswer(c).NextDue = kept
	state := c.Was.States[change.Group]
	state.NextDue = kept + c.Takes + change.Every
	c.Was.States[change.Group] = state
}

func passedFailureIsRepaired(c story.Case) {
	for was := range c.Runs() {
		if c.Theme == story.Plans && was.Record.Status == chronos.StatusFailed {
			addCall(was, timeOf(c, story.RepairFailed), was.LastCall().Payload, "")
			lastAnswer(c).Count++
		}
	}
}
