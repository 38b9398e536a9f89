package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recoverAttempt takes an execution from a node that has ended, and decides what becomes of it. lostTogether is
// how many attempts of that node are left to recover.
func (e *entry) recoverAttempt(id, exec string, lostTogether int) error {
	job, x, err := e.loadExecution(id, exec)
	if err != nil || x == nil {
		return err
	}
	hasWaited := x.ReadyAt > e.now
	if isOnStandby(x) {
		hasWaited = x.Attempts > 1 || !x.HasCheckpoint // a checkpoint proves that a first attempt has started
		x.MayHaveRun = true                            // at the last moment
	}
	defer job.keepTurnOfStandby(x)()
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if err := e.afterLoss(job, exec, x, hasWaited, lostTogether); err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return e.saveJob(job)
}

// afterLoss decides what becomes of an execution whose node has ended without reporting a result. Nodes
// get attempts ahead of their start, so one that is still wanted and has only waited there is undone.
// Any other is recorded as lost, and the execution is retried or ends.
func (e *entry) afterLoss(job *jobState, exec string, x *store.Execution, hasWaited bool, lostTogether int) error {
	recalledAt := clearRecall(x)
	deleted := job.deletedSince(x)
	atMostOnce := !deleted && job.definition().Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE
	mayHaveRun := !hasWaited || atMostOnce // at most once takes no risk: a clock may have been set back
	stillWanted := !deleted && !cancelRequested(x)
	if stillWanted && !mayHaveRun {
		return e.undoUnstartedAttempt(job, exec, x, recalledAt)
	}
	lost := &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: x.ReadyAt, Ended: e.now, Status: store.Status_STATUS_LOST,
		Error: "the node stopped or was restarted before it could report", LostApart: x.TrialWidth == 1,
	}
	addAttempt(x, lost)
	x.Losses++
	x.FirstStart = cmp.Or(x.FirstStart, x.AssignedFor)
	repeatAt := e.now + lossDelay(job.definitionOrNil().GetRetry(), x.Losses)
	if !deleted {
		e.reportWithJob(job, command.AttemptLost, exec, x)
	}
	switch {
	case deleted:
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case cancelRequested(x):
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, requestedCancelReason(x))
	case atMostOnce:
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_NONE)
	case tooManyLost(job.definition().Retry, x):
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_MAX_LOST)
	case wasReplacedOnNode(x):
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	case isPast(e.retryDeadlineOf(job, x), repeatAt):
		return e.endAtDeadline(job, exec, x)
	}
	e.suspectIfLostOften(job, x, lostTogether)
	if isSuspect(x) {
		lost.Error += "; the next attempt waits until it can run apart from other lost ones"
	}
	if x.Losses == 1 {
		return e.assignOrPostponeIfTooBig(job, exec, x)
	}
	return e.waitForReadyTime(job, exec, x, repeatAt)
}

// undoUnstartedAttempt handles an attempt whose node ended before the attempt was to start. The attempt
// does not count, and the execution is assigned again.
//
// recalledAt is when an edit or pause of the job asked the node to give the execution back, if that
// happened. A scheduled run that was not due by then is outdated, and is deleted instead.
func (e *entry) undoUnstartedAttempt(job *jobState, exec string, x *store.Execution, recalledAt int64) error {
	if err := e.uncountAttempt(job, x); err != nil {
		return err
	}
	if cancelRequested(x) {
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, requestedCancelReason(x))
	}
	if wasReplacedOnNode(x) {
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	}
	if recalledBeforeDue(x, recalledAt) {
		return e.deleteUnstarted(job, exec, x, recalledAt)
	}
	return e.assignOrPostponeIfTooBig(job, exec, x)
}

// tooManyLost reports whether as many attempts were lost as the job allows.
func tooManyLost(r *store.Retry, x *store.Execution) bool {
	return r.GetMaxLost() > 0 && x.Losses >= r.GetMaxLost()
}

// lossDelay returns how long an execution waits after a lost attempt, in case it is
// what crashes its nodes. That is r.Initial after the second loss, and doubles with each, up to r.Max.
func lossDelay(r *store.Retry, losses int32) int64 {
	if losses == 1 {
		return 0
	}
	delay := r.GetInitial()
	limit := r.GetMax()
	for i := int32(2); i < losses && delay < limit; i++ {
		delay *= 2
	}
	return min(delay, limit)
}
