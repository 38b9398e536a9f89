package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The record of an execution keeps its first attempt and the newest ones.
const (
	historyKept = 10
	errorKept   = 1 << 10
)

// finish applies a node's report of how an attempt ended. It frees the node's capacity, stores the
// result, and then ends the execution or schedules a retry. It refuses a fencing token that is not the
// newest.
func (e *entry) finish(c *command.Finish) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if res := checkToken(x, c.Token); res != nil {
		return res, nil
	}
	endsCall := !e.callGoesOn(x)
	if err := e.stopWaiting(job, c.Execution, x); err != nil {
		return nil, err
	}
	e.noteStandbyRequest(job, c, x)
	if c.Declined {
		if passed, err := e.passToOtherNode(job, c, x); err != nil {
			return nil, err
		} else if passed {
			return &command.Result{Status: x.Status, Changed: true}, e.saveJob(job)
		}
	}
	if x.FirstStart == 0 {
		x.FirstStart = c.Started
	}
	if c.Started == 0 { // it was canceled before its start, so the handler was not called
		if err := e.uncountAttempt(job, x); err != nil {
			return nil, err
		}
	} else {
		if endsCall || c.Status == store.Status_STATUS_SUCCEEDED { // a call is one failure of its node
			if err := e.noteOutcome(job, x, c); err != nil {
				return nil, err
			}
		}
		x.CallFailure = c.CallFailure
		clearSuspicion(x) // its node has survived it
		e.observed.CountAttempt(job.kind(), c.Started-x.ReadyAt, c.Ended-c.Started)
		e.observed.CountCall(job.kind(), endsCall && c.CallSize > 0)
		if c.ShortHistory && len(x.History) > 1 {
			x.Elided += int32(len(x.History) - 1)
			x.History = x.History[:1:1]
		}
		addAttempt(x, &store.Attempt{
			Number: x.Attempts, Node: x.Node, Token: c.Token, Version: x.Version,
			Started: c.Started, Ended: c.Ended, Status: c.Status, Error: c.Error,
			HttpStatus: c.HttpStatus, Stuck: c.Stuck, Stack: c.Stack, CallSize: c.CallSize, Spared: c.Spared,
		})
	}
	x.Error = c.Error
	x.Output = c.Output
	x.Truncated = c.Truncated
	x.ContinuedFrom = cmp.Or(c.ContinuedFrom, x.ContinuedFrom) // a handler that asks in a step asks only once
	if c.Started != 0 && e.postpones(job, c, x) {
		a := x.History[len(x.History)-1]
		a.Status = store.Status_STATUS_PENDING
		a.Reason = store.Reason_REASON_POSTPONED
		a.Error = ""
		x.Error = ""
		if c.Sleep {
			a.SleepUntil = c.RetryAt
		}
	}
	if err := e.addLog(job, c.Execution, x, c.Log); err != nil {
		return nil, err
	}
	if c.Progress != nil {
		x.Progress = c.Progress
	}
	if err := e.pauseAndFollowUp(job, c, x); err != nil {
		return nil, err
	}
	if job.restsAfter(e.now) {
		e.tx.EvictJob(job.id, job.state)
	}
	return &command.Result{Status: x.Status, Changed: true}, e.saveAndReleaseJob(job)
}

// restsAfter reports whether a job has nothing to do, and its schedule is not due soon. The records of a
// million such jobs would push those out of the store's cache that are needed.
func (job *jobState) restsAfter(now int64) bool {
	return job.state.NextDue > now+10*second && job.countUnfinished() == 0
}

// pauseAndFollowUp is afterAttempt, and also pauses the job if the attempt asks for it: a webhook answered
// 410 (Gone), and PauseOnGone is set. The pause comes first, or the end would start the next execution.
func (e *entry) pauseAndFollowUp(job *jobState, c *command.Finish, x *store.Execution) error {
	if !c.PauseJob {
		return e.afterAttempt(job, c, x)
	}
	pause := func() error {
		if !job.exists() {
			return nil
		}
		return e.pauseAutomatically(job, fmt.Sprintf("execution %s asked for it", store.JoinID(c.Job, c.Execution)))
	}
	first := pause
	second := func() error { return e.afterAttempt(job, c, x) }
	// Such a job may have ended with x, and a pause would keep it from being removed.
	mayBeRemoved := job.definitionOrNil().GetRemoveAfter() && job.countUnfinished() == 1
	if !e.follows(pauseComesBeforeEnd) || mayBeRemoved {
		first, second = second, first
	}
	if err := first(); err != nil {
		return err
	}
	return second()
}

// checkToken returns nil if a node's report has the fencing token of the execution's current attempt.
// Otherwise it returns the answer for the node: the execution's status if the report is a repetition, or
// else a refusal.
func checkToken(x *store.Execution, token uint64) *command.Result {
	if isCurrentAttempt(x, token) {
		return nil
	}
	if x != nil {
		for _, a := range x.History {
			// Lost and terminated attempts enter the history without a report of their result.
			if a.Token == token && a.Status != store.Status_STATUS_LOST && a.Status != store.Status_STATUS_TERMINATED {
				return &command.Result{Status: x.Status} // this attempt has reported before
			}
		}
	}
	return fenced(token)
}

// isCurrentAttempt reports whether the attempt with a token is the newest of its execution, and has
// not ended.
func isCurrentAttempt(x *store.Execution, token uint64) bool {
	return x != nil && isUnfinished(x) && x.Wait == onNode && x.Token == token
}

// fenced is the answer to an attempt that is not the newest any more.
func fenced(token uint64) *command.Result {
	return &command.Result{Code: command.Code_CODE_FENCED, Text: fmt.Sprintf("fencing token %d is not the newest", token)}
}

// afterAttempt decides what follows after an attempt: the execution ends, or waits for a retry.
func (e *entry) afterAttempt(job *jobState, c *command.Finish, x *store.Execution) error {
	switch c.Status {
	case store.Status_STATUS_SUCCEEDED:
		return e.endExecution(job, c.Execution, x, c.Status, store.Reason_REASON_NONE)
	case store.Status_STATUS_CANCELED:
		return e.endExecution(job, c.Execution, x, c.Status, cancelReason(x, c.Stuck))
	}
	if cancelRequested(x) { // there is no retry then
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, cancelReason(x, c.Stuck))
	}
	if countsAsFailure(c) {
		x.Failures++
	}
	if job.deletedSince(x) && e.postpones(job, c, x) {
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	}
	if job.deletedSince(x) || c.Permanent || retriesExhausted(job.definition().Retry, x, c) {
		return e.endExecution(job, c.Execution, x, c.Status, stuckReason(c.Stuck))
	}
	if isExpiredAt(job, x, e.nextAttemptAt(c)) {
		return e.endExecution(job, c.Execution, x, c.Status, store.Reason_REASON_EXPIRED)
	}
	if wasReplacedOnNode(x) {
		return e.endExecution(job, c.Execution, x, store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
	}
	// The record is written again, so it stays small.
	x.Output = nil
	x.Truncated = false
	if c.Sleep { // the attempts after a sleep have a retry budget of their own
		x.Sleeping = true
		x.Failures = 0
		x.Losses = 0
		x.FirstStart = 0
	}
	if countsAsFailure(c) {
		e.observed.CountRetry(job.kind())
	} else if !c.Snooze {
		e.observed.CountSpared(job.kind())
	}
	x.PausedBefore = e.timePaused(job) // no pause has held this attempt
	until, err := e.beginWait(job, c, x)
	if err != nil {
		return err
	}
	e.reportRetry(job, c.Execution, x)
	if c.Sleep && e.sleepsOutOfTurn(job, x) {
		return e.sleepOutOfTurn(job, c.Execution, x, until)
	}
	if halvesCall(c) { // the due index would not keep the halves apart
		x.ReadyAt = e.now
		return e.assignOrPostponeIfTooBig(job, c.Execution, x)
	}
	return e.waitForReadyTime(job, c.Execution, x, until)
}

// halvesCall reports whether a result puts its item into a half of its call, which runs without a delay.
func halvesCall(c *command.Finish) bool {
	return c.Spared && !c.Sleep && c.CallFailure.GetHalf() != 0
}

// countsAsFailure reports whether an unsuccessful attempt counts toward Retry.MaxAttempts. It does not if its handler only
// asks to be called later, or if another item of its call may be the cause.
func countsAsFailure(c *command.Finish) bool { return !c.Snooze && !c.Spared }

// sleepOutOfTurn has an execution sleep until a time, and starts what has waited for it.
func (e *entry) sleepOutOfTurn(job *jobState, exec string, x *store.Execution, until int64) error {
	if err := e.giveUpTurn(job, exec, x); err != nil {
		return err
	}
	if err := e.waitForReadyTime(job, exec, x, until); err != nil {
		return err
	}
	if err := e.scheduleAfterDelay(job, x); err != nil { // a fixed delay may wait for the job to be idle
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x))
}

// reportRetry reports that an execution is going to wait for a retry, and whether others wait behind it.
func (e *entry) reportRetry(job *jobState, exec string, x *store.Execution) {
	e.reportWithJob(job, command.ExecutionRetrying, exec, x)
	e.eff.Changes[len(e.eff.Changes)-1].Blocks = e.retryBlocksOthers(job, x)
}

// retryBlocksOthers reports whether executions without a group wait for the turn or the slot that x keeps until
// its retry.
func (e *entry) retryBlocksOthers(job *jobState, x *store.Execution) bool {
	if isGrouped(x) || x.Sleeping {
		return false
	}
	if len(job.state.Buffer) > 0 || e.m.waitingInJobQueue[jobQueue(job.id, x.Target)] > 0 {
		return true
	}
	return job.state.Active > 1 && e.m.hasWaiters(keyOfSlot(x))
}

// cancelReason returns the reason to record for a canceled execution. stuck says that its handler did not
// return after its context ended.
func cancelReason(x *store.Execution, stuck bool) store.Reason {
	if stuck {
		return store.Reason_REASON_STUCK
	}
	return requestedCancelReason(x)
}

// requestedCancelReason returns the reason that requestCancel has stored, by default a user's request.
func requestedCancelReason(x *store.Execution) store.Reason {
	if x.Reason != store.Reason_REASON_NONE {
		return x.Reason
	}
	return store.Reason_REASON_REQUEST
}

func stuckReason(stuck bool) store.Reason {
	if stuck {
		return store.Reason_REASON_STUCK
	}
	return store.Reason_REASON_NONE
}

// retriesExhausted reports whether a failed attempt was the last, by number or by elapsed time. An
// attempt that only postpones the execution (Snooze) does not count, and no limit applies to a sleep.
func retriesExhausted(r *store.Retry, x *store.Execution, c *command.Finish) bool {
	if c.Retry != nil { // the handler has been told whether it is the last, so an edit since then does not apply
		r = c.Retry
	}
	if countsAsFailure(c) && x.Failures >= max(cmp.Or(x.MaxAttempts, r.GetMaxAttempts()), 1) {
		return true
	}
	return !c.Sleep && r.GetMaxElapsed() > 0 && c.RetryAt-x.FirstStart > r.GetMaxElapsed()
}

// postpones reports whether an attempt has only asked to be called later, at a time that its job allows.
func (e *entry) postpones(job *jobState, c *command.Finish, x *store.Execution) bool {
	if !c.Snooze || c.Permanent || !e.follows(postponingIsNoFailure) {
		return false
	}
	return !retriesExhausted(job.definitionOrNil().GetRetry(), x, c) && !isExpiredAt(job, x, e.nextAttemptAt(c))
}

// uncountAttempt notes that an assigned attempt never started, so it counts neither as an attempt nor
// against a rate limit.
func (e *entry) uncountAttempt(job *jobState, x *store.Execution) error {
	x.Attempts--
	if last := store.NewestAttempt(x); last.GetLostOnStandby() { // the assignment has passed over its number
		x.Attempts = last.Number - 1
	}
	if err := e.uncountStartForGroupRate(job, x); err != nil {
		return err
	}
	return e.uncountStartForRate(x)
}

// addAttempt adds an attempt to an execution's history. To keep the record small, only the newest attempt has its
// stack and its whole error. A full history keeps its first attempt. It drops the oldest later attempt that ended in
// a sleep, so that sleeps push out no failure, or else the second attempt.
func addAttempt(x *store.Execution, a *store.Attempt) {
	if n := len(x.History); n > 0 {
		last := x.History[n-1]
		last.Stack = ""
		last.Error = clip(last.Error, errorKept)
	}
	if len(x.History) >= historyKept {
		oldestSleep := slices.IndexFunc(x.History[1:], func(a *store.Attempt) bool { return a.SleepUntil != 0 })
		drop := 1 + max(0, oldestSleep)
		x.History = slices.Delete(x.History, drop, drop+1)
		x.Elided++ // counts the dropped attempts
	}
	x.History = append(x.History, a)
}

// clip shortens a text to at most n bytes.
func clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && s[n]&0xC0 == 0x80 { // not inside a rune
		n--
	}
	return s[:n]
}
