package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// A pause does not look for the executions that it holds, because a job may have 100,000 waiting. Each
// is stopped at the moment when it would otherwise get a slot or a node. It then gives up its slot, and
// waits in the job's queue of held executions, oldest first. After the resume, that queue is released in
// bounded steps.
//
// What a pause lets through must not wait behind a held execution. So that stops being active, or gives up its turn if
// it has started. A member of a group stays active, and keeps the others of its group behind it (staysActiveWhileHeld).

// heldQueuePrefix begins the name of the queue of a job's held executions.
const heldQueuePrefix = "held:"

func heldQueue(job string) string { return heldQueuePrefix + job }

// heldEntry is an execution's entry in the queue of its job's held executions.
func heldEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	return store.WaitingEntry{Class: heldQueue(job), Rank: x.ReadyAt, Job: job, Exec: exec}
}

// pauseHolds reports whether the pause of a job keeps an execution from its next attempt.
func (e *entry) pauseHolds(job *jobState, x *store.Execution) bool {
	return job.state.Paused && e.follows(pauseHoldsWork) && e.pauseHoldsAttempt(job, x, store.HasStarted(x))
}

// pauseHoldsAttempt reports whether a paused job holds an attempt of x. isRepeated is false for the first attempt.
func (e *entry) pauseHoldsAttempt(job *jobState, x *store.Execution, isRepeated bool) bool {
	st := job.state
	followsSleep := store.WokenFrom(x) != 0 // it begins new work at a set time, like a trigger with a time
	precedesSelfPause := st.SelfPause != 0 && x.AcceptedInSelfPause != st.SelfPause
	if st.PauseHoldsAll || followsSleep || precedesSelfPause {
		return true
	}
	def := job.definitionOrNil()
	isAlwaysHeld := isTimedTrigger(x) || isGrouped(x) || runsInParallel(def, x) || x.Origin == store.Origin_ORIGIN_FOLLOW
	if !e.follows(pauseHoldsEveryAttempt) {
		return isAlwaysHeld && !isRepeated
	}
	return isAlwaysHeld || isRepeated || !isAskedForByHand(def, x)
}

// isAskedForByHand reports whether x is a run by hand, a backfill, or redriven by its ID. With these, an operator tries a
// repair before the job goes on.
func isAskedForByHand(def *store.Definition, x *store.Execution) bool {
	if x.Redriven != store.Redriven_REDRIVEN_NONE {
		return x.Redriven == store.Redriven_REDRIVEN_BY_ID
	}
	return x.Origin == store.Origin_ORIGIN_BACKFILL || isRunByHand(def, x)
}

// passesDelayedRetries reports whether a pause lets x start, and the job is busy only with retries that wait for their time.
// The pause will hold those, so x neither waits for them nor is skipped. They keep their turn among the others.
func (e *entry) passesDelayedRetries(job *jobState, x *store.Execution) (passes bool, err error) {
	if !job.state.Paused || isGrouped(x) || !e.follows(pauseHoldsEveryAttempt) || e.pauseHolds(job, x) || endsOthers(overlapOf(job.definition(), x)) {
		return false, nil
	}
	var retries uint64
	err = e.eachOverlapping(job, x, func(older ledgerRecord) bool {
		if store.AwaitsRetry(older.x) {
			retries++
		}
		return true
	})
	return retries > 0 && retries == e.countOverlapping(job, x.Target), err
}

// noteRedriven notes how an execution is asked to run again.
func (e *entry) noteRedriven(x *store.Execution, inBulk bool) {
	switch {
	case !e.follows(pauseHoldsEveryAttempt):
	case inBulk:
		x.Redriven = store.Redriven_REDRIVEN_IN_BULK
	default:
		x.Redriven = store.Redriven_REDRIVEN_BY_ID
	}
}

// isHeldOutOfTurn reports whether an execution that has started gives up its turn while a pause holds it. It keeps the turn
// if a newer one is to end it, or to run beside it.
func (e *entry) isHeldOutOfTurn(job *jobState, x *store.Execution) bool {
	return !isGrouped(x) && !x.GaveUpTurn && !ignoresOrEndsOthers(overlapOf(job.definition(), x)) && e.follows(pauseHoldsEveryAttempt)
}

// keepPlaceInLine lets a retry that gives up its turn rank before the executions that have waited behind it.
func (job *jobState) keepPlaceInLine(x *store.Execution) {
	if store.WokenFrom(x) == 0 && job.countUnfinished() > 1 {
		x.ReadyAt = min(x.ReadyAt, cmp.Or(x.TriggerTime, x.Due))
	}
}

// holdEarlierWork has a job that pauses itself hold all executions that it has now. A sequence number distinguishes
// them from later executions. A time could not: clocks differ, and two commands may have the same time.
func (e *entry) holdEarlierWork(job *jobState) error {
	if job.state.SelfPause != 0 || !e.follows(selfPauseHoldsEarlierWork) {
		return nil
	}
	job.state.SelfPause = e.nextSequence()
	return e.recallHeld(job)
}

// noteAccepted marks an execution that is created or redriven now, so that it does not count as work from
// before the job paused itself.
func (job *jobState) noteAccepted(x *store.Execution) { x.AcceptedInSelfPause = job.state.SelfPause }

// advanceHeld releases the held executions of a job that is not paused, as many as one entry may. It also
// starts buffered executions that have waited for one which is held now.
func (e *entry) advanceHeld(id string) error {
	if e.m.held[id] == 0 {
		return nil
	}
	job, err := e.loadJob(id)
	if err != nil || !job.exists() { // the deletion ends them
		return err
	}
	var changed bool
	if !job.state.Paused {
		if changed, err = e.releaseHeld(job); err != nil {
			return err
		}
	} else if len(job.state.Buffer) > 0 && (job.state.Active == 0 || job.hasNodeBoundBuffered()) {
		changed = true
		if err := e.startBuffered(job); err != nil {
			return err
		}
	}
	if !changed {
		return nil
	}
	return e.saveJob(job)
}

// releaseHeld lets the oldest held executions of a job go on, and reports whether there were any.
func (e *entry) releaseHeld(job *jobState) (released bool, err error) {
	oldest, err := e.queueHead(heldQueue(job.id), queueChangesPerJob)
	if err != nil {
		return false, err
	}
	for _, w := range oldest {
		if e.atWorkLimit() || !e.tryChangeQueue(job.id) {
			break
		}
		x, err := e.loadWaiting(job.id, w.Exec, waitsForResume)
		if err != nil {
			return false, err
		}
		if err := e.release(job, w.Exec, x); err != nil {
			return false, err
		}
		e.countWork(x)
		released = true
	}
	if e.m.held[job.id] > 0 {
		e.revisitJob(job.id)
	}
	return released, nil
}

// release lets a held execution go on. If it has to wait for others of its job, it does so in the job's
// queue, whatever its overlap policy: a pause skips nothing that it has held.
func (e *entry) release(job *jobState, exec string, x *store.Execution) error {
	// An execution that is held aside cannot be preempted. The sweep preempts the others; doing that here would need
	// a new level rule.
	if o := e.obstacleTo(job, x, preempted); o != noObstacle {
		return e.stopAt(o, job, exec, x)
	}
	if isHeldAside(x) && e.lostItsNode(x) {
		return e.endExecution(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_NODE)
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	switch {
	case x.GaveUpTurn:
		return e.moveToJobQueue(job, exec, x)
	case staysActiveWhileHeld(x):
		return e.assignOrPostponeIfTooBig(job, exec, x)
	case overlapOf(job.definition(), x) == store.Overlap_OVERLAP_ALLOW_ALL:
		return e.startAfterWaiting(job, exec, x)
	}
	return e.waitInJobQueue(job, exec, x)
}

// isReleasing reports whether a job was resumed, and still has held executions.
func (e *entry) isReleasing(job *jobState) bool { return !job.state.Paused && e.m.held[job.id] > 0 }

// olderAwaitsRelease reports whether x would overtake a held execution that is about to be released.
func (e *entry) olderAwaitsRelease(job *jobState, exec string, x *store.Execution) (bool, error) {
	if !e.isReleasing(job) {
		return false, nil
	}
	oldest, err := e.queueHead(heldQueue(job.id), 1)
	return len(oldest) > 0 && oldest[0].Before(heldEntry(job.id, exec, x)), err
}

// listHeldAsideWhile lists the held executions of a job that are not active, until fits returns false. It
// looks at no more than one log entry may change.
func (e *entry) listHeldAsideWhile(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	oldest, err := e.queueHead(heldQueue(job.id), workMax)
	if err != nil {
		return nil, err
	}
	for _, w := range oldest {
		x, err := e.loadWaiting(job.id, w.Exec, waitsForResume)
		if err != nil {
			return nil, err
		}
		if !isHeldAside(x) {
			continue
		}
		if !fits(x) {
			break
		}
		out = append(out, ledgerRecord{w.Exec, x})
	}
	return out, nil
}
