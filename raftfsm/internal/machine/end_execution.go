package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// endExecution ends an execution, and starts what waited for it. The caller saves the job.
func (e *entry) endExecution(job *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	expiredInPause, err := e.expiresInPause(job, x, reason)
	if err != nil {
		return err
	}
	if err := e.endWithoutStartingNext(job, exec, x, status, reason); err != nil {
		return err
	}
	if job.exists() && failed(status) && !x.Superseded && !expiredInPause { // a superseded execution needs no repair
		if err := e.pauseAfterFailure(job, exec); err != nil {
			return err
		}
		if err := e.pauseGroupAfterFailure(job, exec, x); err != nil {
			return err
		}
	}
	if isGrouped(x) { // saveJob starts the next of its group, and no other has waited for it
		return e.removeIfDone(job)
	}
	return e.startNextAfterEnd(job, boundToNode(x))
}

// expiresInPause reports whether an execution ends by its expiry while its job or its group is paused.
func (e *entry) expiresInPause(job *jobState, x *store.Execution, reason store.Reason) (bool, error) {
	if reason != store.Reason_REASON_EXPIRED || !e.follows(expiryInPausePausesNothing) {
		return false, nil
	}
	if job.state.Paused || x.Group == "" {
		return job.state.Paused, nil
	}
	pause, err := e.groupPause(job, x.Group)
	return pause.GetRequested(), err
}

// endWithoutStartingNext ends an execution. Unlike endExecution, it does not start the job's executions that
// waited for this one, and does not pause or remove the job.
func (e *entry) endWithoutStartingNext(job *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	if isActive(x) {
		if err := e.discountRepeatedFailure(job, x, status); err != nil {
			return err
		}
		e.countOutcome(job, exec, x, status)
		if err := e.noteTurn(job, x, status, reason); err != nil {
			return err
		}
	}
	hadPlaceInGroup := x.Group != "" && x.Wait != waitsForTriggerTime
	x.LeftLine = hadPlaceInGroup && status != store.Status_STATUS_SUCCEEDED && e.follows(unsuccessfulAreListed)
	if err := e.withdraw(job, exec, x); err != nil {
		return err
	}
	if err := e.uncountIfNeverRan(job, x, status); err != nil {
		return err
	}
	return e.writeEnd(job, exec, x, status, reason)
}

func failed(s store.Status) bool {
	return s == store.Status_STATUS_FAILED || s == store.Status_STATUS_TIMED_OUT || s == store.Status_STATUS_LOST
}

// countOutcome notes how the newest execution of a job ended, and counts failures in a row. A success resets all
// numbers of failuresTowardPause.
func (e *entry) countOutcome(job *jobState, exec string, x *store.Execution, status store.Status) {
	job.state.LastStatus = status
	job.state.LastEnd = e.now
	switch {
	case status == store.Status_STATUS_SUCCEEDED:
		e.noteRepairedRuns(job, x)
		job.state.LastSuccess = e.now
		job.state.Failures = 0
		job.state.FailuresAtResume = 0
		job.state.DismissedFailures = 0
		e.noteSuccess(job, exec)
	case failed(status):
		job.state.Failures++
	}
}

// noteRepairedRuns keeps the success of an item from hiding that a run of its job's schedule has failed. The caller
// updates LastSuccess afterwards.
func (e *entry) noteRepairedRuns(job *jobState, succeeded *store.Execution) {
	switch {
	case store.IsPlainRun(succeeded):
		job.state.RunsRepairedUntil = 0
	case job.state.LastDue != 0 && e.follows(itemsRepairNoRuns):
		job.state.RunsRepairedUntil = cmp.Or(job.state.RunsRepairedUntil, job.state.LastSuccess, job.record.GetCreatedAt())
	}
}

// scheduleAfterDelay is called when x has ended. If the job has a fixed delay and no next due time yet,
// it makes the job due that long from now, unless its schedule has ended.
func (e *entry) scheduleAfterDelay(job *jobState, x *store.Execution) error {
	if job.deletedSince(x) || job.definition().FixedDelay == 0 || job.state.NextDue != 0 {
		return nil
	}
	if !isOwnRun(x) {
		waits, err := e.scheduledRunWaits(job)
		if err != nil {
			return err
		}
		if job.state.Active > 0 || waits {
			return nil // x was an extra run, such as a trigger; the end of the unfinished one sets the time
		}
	}
	return e.startFixedDelay(job.ownSeries())
}

// startFixedDelay makes a series due one fixed delay from now, unless its schedule ends before that or it has
// reached MaxRuns. For a paused job, it only saves that time for the resume.
func (e *entry) startFixedDelay(s series) error {
	next := e.now + s.fixedDelay()
	if isPast(s.until(), next) || s.endsAtMaxRuns() {
		s.state.Exhausted = true
		return nil
	}
	if s.state.Paused {
		s.state.PausedDue = next
		return nil
	}
	return e.setNextDue(s, next)
}

// scheduledRunWaits reports whether the execution for a job's newest due time waits for another execution
// of the job to end. It waits in the job's buffer or in its queue, depending on the overlap policy.
func (e *entry) scheduledRunWaits(job *jobState) (bool, error) {
	if !e.follows(delayWaitsForScheduledRun) {
		return false, nil
	}
	newestRunKey := store.ScheduledKey(job.state.LastDue, job.generation())
	return e.hasRecord(job, newestRunKey, func(_ string, x *store.Execution) bool {
		return x.Wait == waitsInBuffer || x.Wait == waitsInJobQueue || x.Wait == waitsForResume
	})
}

// startNextAfterEnd is called when an execution has ended. It starts those that had to wait for that end so
// as not to overlap (buffered). wasBoundToNode says that the ended one could run on only one particular node.
// If the job has RemoveAfter and nothing left to run, it is deleted.
func (e *entry) startNextAfterEnd(job *jobState, wasBoundToNode bool) error {
	// Normally they wait until the job is idle. But executions bound to different nodes do not overlap.
	bufferedMayStart := job.state.Active == 0 || wasBoundToNode || job.hasNodeBoundBuffered()
	if !bufferedMayStart {
		return nil
	}
	if job.exists() {
		if err := e.startBuffered(job); err != nil {
			return err
		}
	}
	if job.state.Active == 0 {
		e.eff.Freed = append(e.eff.Freed, job.id) // the planner may be waiting for the job to be idle
		return e.removeIfDone(job)
	}
	return nil
}

// removeIfDone deletes a job with RemoveAfter, once it has no further due time, no unfinished
// execution, no pause and no schedule of a group.
func (e *entry) removeIfDone(job *jobState) error {
	if job.autoRemovalSuspended || !job.exists() || !job.definition().RemoveAfter {
		return nil
	}
	scheduleEnded := job.state.Exhausted && job.state.NextDue == 0
	if !scheduleEnded || job.state.Paused || job.leftToDelete() > 0 {
		return nil
	}
	return e.markDeleted(job)
}

// revokeToken tells the node of an assigned attempt that its fencing token is void, so that the node
// stops it. The history keeps the attempt, because it may have started. Its start time is unknown, so the
// planned one is recorded, or now if that is earlier.
func (e *entry) revokeToken(job, exec string, x *store.Execution, reason store.Reason) {
	if x.Wait != onNode {
		return
	}
	e.eff.Revoked = append(e.eff.Revoked, assignedAttempt(job, exec, x, reason))
	if !e.follows(terminatedAttemptIsRecorded) {
		return
	}
	addAttempt(x, &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: min(x.ReadyAt, e.now), Ended: e.now, Status: store.Status_STATUS_TERMINATED, Reason: reason,
	})
}

// assignedAttempt identifies an assigned attempt, for a request to the node that has it.
func assignedAttempt(job, exec string, x *store.Execution, reason store.Reason) command.Holding {
	return command.Holding{Job: job, Exec: exec, Node: x.Node, Incarnation: x.Incarnation, Token: x.Token, Reason: reason}
}

// createEnded adds the record of a run that does not take place. Listeners get the usual two events:
// created and ended.
func (e *entry) createEnded(job *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	x.Status = store.Status_STATUS_PENDING
	x.Version = job.version()
	x.CreatedAt = e.now
	job.countNewRecord()
	if err := e.countIfGroupRun(job, x); err != nil {
		return err
	}
	e.report(command.ExecutionCreated, job.id, exec, x)
	return e.writeEnd(job, exec, x, status, reason)
}

// writeEnd gives an execution its final status and writes it. It also updates what depends on the end:
// the progress of its backfill, indexes, jobs that follow it, parents and children, and a fixed delay. The execution must be
// in no queue and on no node.
func (e *entry) writeEnd(job *jobState, exec string, x *store.Execution, status store.Status, reason store.Reason) error {
	x.Status = status
	x.Reason = reason
	x.EndedAt = e.now
	x.DeadlineAt = never
	// A redrive asks all nodes again.
	x.DeclinedBy = nil
	x.DeclinedUntil = never
	x.CallAt = never
	x.CallFailure = nil
	x.Kind = tally.NoKind
	e.settleObligation(x)
	e.observed.CountEnds(job.kind(), status, 1)
	if err := e.unwatchExpiry(job, exec, x); err != nil {
		return err
	}
	if err := e.countInBackfill(job, x, +1); err != nil {
		return err
	}
	if err := e.removeUnneededAttachments(job, exec, x); err != nil {
		return err
	}
	if err := e.endAwaits(job, exec, x); err != nil {
		return err
	}
	if err := e.listIfUnsuccessful(job, exec, x); err != nil {
		return err
	}
	if err := e.keepAsLastResult(job, exec, x); err != nil {
		return err
	}
	if err := e.passOnCursor(job, exec, x); err != nil {
		return err
	}
	if err := e.indexForRetention(job, exec, x); err != nil {
		return err
	}
	e.report(command.ExecutionEnded, job.id, exec, x)
	e.eff.Changes[len(e.eff.Changes)-1].MayExpire = job.definitionOrNil().GetExpires() > 0
	if err := e.queueForFollowers(job, exec, x); err != nil {
		return err
	}
	if err := e.uncountIfGroupRun(job, x); err != nil {
		return err
	}
	if err := e.scheduleAfterDelay(job, x); err != nil {
		return err
	}
	if err := tally.IndexFailure(e.tx.Tx, job.id, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// cancel ends a waiting execution at once, and asks a running one to stop by canceling its context. With
// c.Terminate, it records a running one as ended without waiting for its handler.
func (e *entry) cancel(c *command.Cancel) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil {
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	}
	if c.UnlessStarted && mayBeUnstarted(x) {
		if sess := e.m.sessions[x.Node]; c.EvenIfUncertain && sess != nil && sess.Held {
			return e.cancelOnReturn(job, c.Execution, x)
		}
		return e.recallAndAskAgain(job, c.Execution, x)
	}
	ended := x.Status != store.Status_STATUS_PENDING // PENDING means waiting or running
	startedOrEnded := wasAttempted(x) || (x.MayHaveRun && !c.EvenIfUncertain) || ended
	if c.UnlessStarted && startedOrEnded && x.Status != store.Status_STATUS_CANCELED { // a repeated cancel is not a conflict
		return conflict("execution %s has started or ended (%s)", store.JoinID(c.Job, c.Execution), x.Status), nil
	}
	if ended {
		return &command.Result{Status: x.Status}, e.cancelChildrenOf(job.id, ledgerRecord{c.Execution, x}, e.actorForExecution())
	}
	x.CanceledBy = e.actorForExecution()
	if x.Wait == onNode && c.Terminate {
		e.revokeToken(c.Job, c.Execution, x, store.Reason_REASON_REQUEST)
		err = e.endExecution(job, c.Execution, x, store.Status_STATUS_TERMINATED, store.Reason_REASON_REQUEST)
	} else {
		err = e.requestCancel(job, c.Execution, x, store.Reason_REASON_REQUEST)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveJob(job)
}

// requestCancel ends a waiting execution, and has the context of a running one canceled.
func (e *entry) requestCancel(job *jobState, exec string, x *store.Execution, reason store.Reason) error {
	if x.Wait != onNode {
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, reason)
	}
	if cancelRequested(x) { // its node was asked already
		return nil
	}
	x.Cancel = true
	x.Reason = reason
	e.eff.Canceled = append(e.eff.Canceled, assignedAttempt(job.id, exec, x, reason))
	return e.tx.PutExecution(job.id, exec, x)
}

// cancelRequested reports whether a cancellation has reached an execution while a node had it.
func cancelRequested(x *store.Execution) bool {
	return x.Cancel || (x.CancelIfUnstarted && !wasAttempted(x))
}

// actorForExecution returns the actor that a cancel or a redrive leaves in an execution.
func (e *entry) actorForExecution() string {
	if !e.follows(executionsNameActors) {
		return ""
	}
	return e.cmd.Actor
}
