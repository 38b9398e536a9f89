//go:build campaign

package upgrade

import (
	"github.com/chronos-go/chronos"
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
	hasReturned := len(c.Events(story.Schedule)) == 3
	if run := billBeyondEnd(c); run != nil && len(c.Events(story.Pause)) > 0 && hasReturned {
		keepCalls(run, 0, chronos.StatusSkipped, chronos.ReasonPaused)
		repairNothing(c)
	}
}

// keepCalls ends a run after its first calls.
func keepCalls(run *story.Run, calls int, status chronos.Status, reason chronos.Reason) {
	run.Calls = run.Calls[:min(calls, len(run.Calls))]
	run.Record.Attempt = calls
	run.Record.Status = status
	run.Record.Reason = reason
}

// repairNothing lets the bulk repair, which is the last call, find no work.
func repairNothing(c story.Case) { c.Was.Answers[len(c.Was.Answers)-1].Count = 0 }
