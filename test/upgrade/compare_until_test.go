//go:build campaign

package upgrade

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// billBeyondEnd returns the run before which an edit has ended its schedule, nil if there is none.
func billBeyondEnd(c story.Case) *story.Run {
	for _, e := range c.Events(story.Schedule) {
		if e.Until != 0 && e.Until < story.LastBill {
			return c.Was.Runs[story.DueID(e.Group, story.LastBill)]
		}
	}
	return nil
}

func passedUntilIsTaken(c story.Case) {
	for _, e := range c.Events(story.Schedule) {
		i := slices.IndexFunc(c.Was.Answers, func(a story.Answer) bool { return a.Action == story.Schedule && a.At == e.At })
		if e.Until == 0 || c.Was.Answers[i].Error != story.Invalid {
			continue
		}
		c.Was.Answers[i].Error = ""
		maps.DeleteFunc(c.Was.Runs, func(_ story.RunID, run *story.Run) bool { return run.Due() > story.LastBill })
		if !hasReturned(c) {
			state := c.Was.States[e.Group]
			state.Schedule = chronos.Every(e.Every).Until(rig.Epoch.Add(e.Until)).String()
			state.NextDue = 0
			c.Was.States[e.Group] = state
		}
	}
}

func untilEndsRetry(c story.Case) {
	if run := billBeyondEnd(c); run != nil && len(c.Events(story.Break)) > 0 && c.Job.Retry.MaxAttempts > 1 {
		keepCalls(run, 1, chronos.StatusCanceled, chronos.ReasonRequest)
	}
}

func untilEndsFailure(c story.Case) {
	if run := billBeyondEnd(c); run != nil && len(c.Events(story.Break)) > 0 && c.Job.Retry.MaxAttempts == 1 {
		keepCalls(run, 1, chronos.StatusFailed, chronos.ReasonNone)
		repairNothing(c)
	}
}

func untilEndsOwedWorkOfJob(c story.Case) {
	if run := billBeyondEnd(c); run != nil && len(c.Events(story.Pause)) > 0 && run.Group() == "" {
		keepCalls(run, 0, chronos.StatusSkipped, chronos.ReasonPaused)
		repairNothing(c)
	}
}

func returnRevivesNothing(c story.Case) {
	if run := billBeyondEnd(c); run != nil && len(c.Events(story.Pause)) > 0 && hasReturned(c) {
		keepCalls(run, 0, chronos.StatusSkipped, chronos.ReasonPaused)
		repairNothing(c)
	}
}

// hasReturned reports whether a customer signs up again after the end.
func hasReturned(c story.Case) bool { return len(c.Events(story.Schedule)) == 3 }

// keepCalls ends a run after its first calls.
func keepCalls(run *story.Run, calls int, status chronos.Status, reason chronos.Reason) {
	run.Calls = run.Calls[:min(calls, len(run.Calls))]
	run.Record.Attempt = calls
	run.Record.Status = status
	run.Record.Reason = reason
}

// repairNothing lets the bulk repair, which is the last call, find no work.
func repairNothing(c story.Case) { c.Was.Answers[len(c.Was.Answers)-1].Count = 0 }
