package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A scheduled run counts toward Job.MaxRuns from its creation on, so the schedule ends while the last run may still
// wait. If that run is then missed, the schedule has to continue. The state machine cannot compute due times, so the
// job keeps the one that MaxRuns has withheld.

// withholdDue notes the due time that a job does not get because it has reached MaxRuns, or never.
func (e *entry) withholdDue(job *jobState, due int64) {
	if e.follows(missedRunsDoNotCount) {
		job.state.WithheldDue = due
	}
}

// dueWithinMaxRuns returns next, the due time after an edit or a resume, or never if the job has reached MaxRuns.
func (e *entry) dueWithinMaxRuns(job *jobState, next int64) (int64, error) {
	if reached, err := e.hadAllRuns(job); err != nil || reached {
		e.withholdDue(job, next)
		return never, err
	}
	job.state.WithheldDue = never
	return next, nil
}

// firstDueLeft returns the first due time after those that a Fire has recorded.
func firstDueLeft(job *jobState, c *command.Fire) int64 {
	for _, run := range c.Runs {
		if run.Due > job.state.LastDue {
			return run.Due
		}
	}
	return c.NextDue
}

// uncountIfNeverRan takes a scheduled run out of the count if it ends as missed or skipped after a wait. A schedule that
// MaxRuns has ended continues.
func (e *entry) uncountIfNeverRan(job *jobState, x *store.Execution, status store.Status) error {
	isUnusedRun := neverRan(status) && x.Origin == store.Origin_ORIGIN_SCHEDULE && !wasAttempted(x)
	if !isUnusedRun || job.deletedSince(x) || !e.follows(missedRunsDoNotCount) {
		return nil
	}
	s, err := e.loadSeriesOfRun(job, x)
	if err != nil || s.state.Runs == 0 {
		return err
	}
	s.state.Runs--
	if s.isOfGroup() || s.reachedMaxRuns() || job.nextDue() != never {
		return nil
	}
	if job.definition().FixedDelay > 0 { // the end of x begins the delay
		return e.makeDueAgain(s, never)
	}
	due := job.state.WithheldDue
	if due == never {
		return nil
	}
	if job.state.Paused {
		job.state.PausedDue = due
		due = never
	}
	return e.makeDueAgain(s, due)
}
