package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recoverAttempt takes an execution from a node that has ended, and decides what becomes of it. lostTogether is
// how many attempts of that node are left to recover.
//
// Nodes get attempts ahead of their start, so an attempt that is still wanted and has only waited there is undone. One
// on standby may have started, so it also enters the history, and the next attempt gets a higher number.
func (e *entry) recoverAttempt(id, exec string, lostTogether int) error {
	job, x, err := e.loadExecution(id, exec)
	if err != nil || x == nil {
		return err
	}
	hasWaited := x.ReadyAt > e.now
	wasOnStandby := isOnStandby(x)
	if wasOnStandby {
		hasWaited = x.Attempts > 1 || !x.HasCheckpoint // a checkpoint proves that a first attempt has started
		x.MayHaveRun = true                            // at the last moment
	}
	defer job.keepTurnOfStandby(x)()
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	recalledAt := clearRecall(x)
	stillWanted := !job.deletedSince(x) && !cancelRequested(x)
	if hasWaited && stillWanted && !runsAtMostOnce(job) { // at most once takes no risk: a clock may have been set back
		if wasOnStandby && e.follows(lostStandbyIsRecorded) {
			lost := e.addLostAttempt(x, "the node stopped or was restarted after it had prefetched the item, which may have run")
			lost.LostOnStandby = true
		}
		err = e.undoUnstartedAttempt(job, exec, x, recalledAt)
	} else {
		err = e.afterLoss(job, exec, x, lostTogether)
	}
	if err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return e.saveJob(job)
}

// addLostAttempt adds the attempt of a node that has ended to the history.
func (e *entry) addLostAttempt(x *store.Execution, text string) *store.Attempt {
	lost := &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: x.ReadyAt, Ended: e.now, Status: store.Status_STATUS_LOST, Error: text,
	}
	addAttempt(x, lost)
	return lost
}

// afterLoss counts a lost attempt against its execution, which is retried or ends.
func (e *entry) afterLoss(job *jobState, exec string, x *store.Execution, lostTogether int) error {
	deleted := job.deletedSince(x)
	lost := e.addLostAttempt(x, "the node stopped or was restarted before it could report")
	lost.LostApart = e.ranApart(job, x, lostTogether)
	x.Losses++
	if e.interruptionsBeginDeadline() {
		x.FirstStart = cmp.Or(x.FirstStart, x.AssignedFor)
	}
	repeatAt := e.now + lossDelay(job.definitionOrNil().GetRetry(), x.Losses)
	if !deleted {
		e.reportWithJob(job, command.AttemptLost, exec, x)
	}
	switch {
	case deleted:
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case cancelRequested(x):
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, requestedCancelReason(x))
	case runsAtMostOnce(job):
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_NONE)
	case tooManyLost(job.definition().Retry, x):
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_MAX_LOST)
	case wasReplacedOnNode(x):
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	case isPast(e.retryDeadlineOf(job, x), repeatAt):
		return e.endAtDeadline(job, exec, x)
	}
	e.suspectIfLostOften(job, x, lostTogether)
	if isSuspect(x) && !e.waitsOnlyBriefly(job, x) {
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
