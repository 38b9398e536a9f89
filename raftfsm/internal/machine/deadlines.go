package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// The first attempt of an execution must start by its start deadline (Job.StartDeadline). Once an attempt has failed or
// postponed, each later one must start by the retry deadline (Retry.MaxElapsed). While the execution waits, the planner
// watches the deadline. A node gives back an attempt that it cannot start in time.
//
// Only the start deadline is also an obstacle (before_start.go). An execution that misses the other has failed, which
// may pause its job, and that must not happen while an entry goes through the queues.

// startDeadlineOf returns the last time for the first attempt of an execution, or never.
func (e *entry) startDeadlineOf(job *jobState, x *store.Execution) int64 {
	if within := job.definition().StartDeadline; within > 0 && !wasAttempted(x) && !e.asksForLateRun(x) {
		return x.ReadyAt + within
	}
	return never
}

// asksForLateRun reports whether x is a backfill, or the redrive of work that never ran.
func (e *entry) asksForLateRun(x *store.Execution) bool {
	return x.KeptForRedrive || (x.Origin == store.Origin_ORIGIN_BACKFILL && e.follows(backfillsHaveNoDeadline))
}

// retryDeadlineOf returns the last time for a further attempt of an execution, or never. During a pause, that is not known.
func (e *entry) retryDeadlineOf(job *jobState, x *store.Execution) int64 {
	within := job.definitionOrNil().GetRetry().GetMaxElapsed()
	if within == 0 || x.FirstStart == never || !e.follows(retriesHaveDeadline) || (job.state.Paused && e.follows(pausesStopRetryDeadline)) {
		return never
	}
	return x.FirstStart + within + e.timePausedSince(job, x)
}

// timePaused returns the length of all pauses of a job so far. A resume cannot visit the retries that wait, so each of them
// subtracts the value that it has noted.
func (e *entry) timePaused(job *jobState) int64 {
	if job.state.Paused && e.follows(pausesStopRetryDeadline) {
		return job.state.PausedFor + max(e.now-job.state.PausedAt, 0)
	}
	return job.state.PausedFor
}

// timePausedSince returns for how long pauses have stopped the retry deadline of x.
func (e *entry) timePausedSince(job *jobState, x *store.Execution) int64 {
	return max(e.timePaused(job)-x.PausedBefore, 0)
}

// discountPauses moves the beginning of the retry deadline, from which the node of the next attempt counts.
func (e *entry) discountPauses(job *jobState, x *store.Execution) {
	if paused := e.timePausedSince(job, x); paused > 0 && x.FirstStart != never {
		x.FirstStart += paused
		x.PausedBefore += paused
	}
}

// restartRetryDeadlines begins the sweep that finds the executions which have begun to wait without a retry deadline,
// because the job was paused.
func (e *entry) restartRetryDeadlines(job *jobState) error {
	mayHaveAny := job.definitionOrNil().GetRetry().GetMaxElapsed() > 0 && job.state.Active+job.state.ActiveGrouped > 0
	if !mayHaveAny || !e.follows(pausesStopRetryDeadline) {
		return nil
	}
	return e.saveSweep(job.id, e.restartedSweep(job))
}

// lacksRetryDeadline reports whether the sweep of restartRetryDeadlines has to give x its deadline.
func (e *entry) lacksRetryDeadline(job *jobState, x *store.Execution) bool {
	return job.state.PausedFor > 0 && canMissDeadline(x.Wait) && x.DeadlineAt == never && e.retryDeadlineOf(job, x) != never
}

// deadlineOf returns the last time for the next attempt of an execution, or never.
func (e *entry) deadlineOf(job *jobState, x *store.Execution) int64 {
	return cmp.Or(e.startDeadlineOf(job, x), e.retryDeadlineOf(job, x))
}

// isPast reports whether a time is too late for a deadline.
func isPast(deadline, at int64) bool { return deadline != never && at > deadline }

// pastStartDeadline reports whether it is too late for the first attempt of a waiting execution.
func (e *entry) pastStartDeadline(job *jobState, x *store.Execution) bool {
	return x.FirstStart == never && isPast(x.DeadlineAt, e.now) && !e.hasMoreTime(job, x)
}

// hasMoreTime reports whether an edit, a pause or a new feature level has lifted the deadline with which an execution
// began to wait, or has moved it into the future.
func (e *entry) hasMoreTime(job *jobState, x *store.Execution) bool {
	wasEdited := x.Version != job.version() && e.follows(newestCallSetsDeadline)
	wasPaused := x.FirstStart != never && e.timePaused(job) > 0
	isBackfill := x.Origin == store.Origin_ORIGIN_BACKFILL && e.follows(backfillsHaveNoDeadline)
	if job.deletedSince(x) || (!wasEdited && !wasPaused && !isBackfill) {
		return false
	}
	present := e.deadlineOf(job, x)
	return present != x.DeadlineAt && !isPast(present, e.now)
}

// interruptionsBeginDeadline reports whether a lost or interrupted attempt gives an execution its retry deadline, as
// only feature level 7 has it.
func (e *entry) interruptionsBeginDeadline() bool {
	return e.follows(retriesHaveDeadline) && !e.follows(deadlineNeedsResult)
}

// discountInterrupted moves the retry deadline by the duration of an attempt that a stop has just interrupted. So a
// deployment ends no long job, but the wait for the next attempt counts.
func (e *entry) discountInterrupted(job *jobState, x *store.Execution, started int64) {
	hasDeadline := x.FirstStart != never || e.interruptionsBeginDeadline()
	if started != never && hasDeadline && e.follows(retriesHaveDeadline) {
		x.FirstStart = cmp.Or(x.FirstStart, started) + max(e.now-started, 0)
		x.PausedBefore = e.timePaused(job) // a pause in that time must not count twice
	}
}

// endAtDeadline ends an execution whose next attempt has not started in time. Its last attempt decides the status.
func (e *entry) endAtDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.FirstStart == never {
		return e.endExecution(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	x.Error = cmp.Or(x.Error, "Retry.MaxElapsed allows no further attempt")
	return e.endExecution(job, exec, x, statusWithoutRetry(x), store.Reason_REASON_DEADLINE)
}

// statusWithoutRetry returns how an execution fails that has no time left for its next attempt.
func statusWithoutRetry(x *store.Execution) store.Status {
	switch store.NewestAttempt(x).GetStatus() {
	case store.Status_STATUS_TIMED_OUT:
		return store.Status_STATUS_TIMED_OUT
	case store.Status_STATUS_LOST, store.Status_STATUS_CANCELED: // by a stop
		return store.Status_STATUS_LOST
	}
	return store.Status_STATUS_FAILED
}

// moveDeadline writes a waiting execution with another deadline.
func (e *entry) moveDeadline(job *jobState, exec string, x *store.Execution, to int64) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	x.DeadlineAt = to
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// watchDeadline has the planner end a waiting execution when its deadline has passed.
func (e *entry) watchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == never {
		return nil
	}
	return e.putDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec}, job.definitionOrNil())
}

func (e *entry) unwatchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == never {
		return nil
	}
	return e.tx.DeleteDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec})
}
