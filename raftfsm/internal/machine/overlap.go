package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// createExecution creates an execution. The job's overlap policy decides whether it starts, waits for
// earlier executions of the job, or ends at once with the reason why it did not run.
func (e *entry) createExecution(job *jobState, exec string, x *store.Execution) error {
	def := job.definition()
	x.Status = store.Status_STATUS_PENDING
	x.Version = job.version()
	x.CreatedAt = e.now
	e.setPriority(x, def)
	job.noteAccepted(x)
	job.countNewRecord()
	if err := e.countIfGroupRun(job, x); err != nil {
		return err
	}
	e.reportWithJob(job, command.ExecutionCreated, exec, x)
	if err := e.applyOverlap(job, exec, x); err != nil {
		return err
	}
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || !isUnfinished(x) {
		return nil
	}
	s, err := e.loadSeriesOfRun(job, x)
	if err == nil {
		s.state.Runs++ // counts toward MaxRuns, even if it has to wait
	}
	return err
}

// bufferDefault bounds the buffer where a request asked for OverlapBufferAll
// and the job itself has no such bound.
const bufferDefault = 1_000

// applyOverlap decides what becomes of a new execution while others of the job are unfinished. By
// the overlap policy it starts, waits, ends as skipped, or ends the others.
func (e *entry) applyOverlap(job *jobState, exec string, x *store.Execution) error {
	def := job.definition()
	if def.StartDeadline > 0 && !e.asksForLateRun(x) {
		x.DeadlineAt = x.ReadyAt + def.StartDeadline
		if e.now > x.DeadlineAt {
			return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
		}
	}
	if isExpiredAt(job, x, e.now) {
		return e.writeEnd(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_EXPIRED)
	}
	if isGrouped(x) {
		return e.applyGroupOverlap(job, exec, x)
	}
	if joins, err := e.belongsInPlainGroup(job, x); err != nil {
		return err
	} else if joins {
		return e.joinPlainGroup(job, exec, x)
	}
	overlap := overlapOf(def, x)
	if overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		return e.start(job, exec, x)
	}
	if passes, err := e.passesDelayedRetries(job, x); err != nil {
		return err
	} else if passes {
		return e.start(job, exec, x)
	}
	if err := e.cancelReplaced(job, x); err != nil {
		return err
	}
	overlapping := e.countOverlapping(job, x.Target)
	if overlap == store.Overlap_OVERLAP_QUEUE {
		othersAreQueued := e.m.waitingInJobQueue[jobQueue(job.id, x.Target)] > 0
		if overlapping > 0 || othersAreQueued || e.isReleasing(job) {
			return e.waitInJobQueue(job, exec, x)
		}
	}
	if overlapping == 0 {
		return e.start(job, exec, x)
	}
	if x.Origin == store.Origin_ORIGIN_FOLLOW { // a run after another job is never skipped for overlap
		return e.waitInBuffer(job, exec, x)
	}
	switch overlap {
	case store.Overlap_OVERLAP_BUFFER_ONE:
		if job.countBuffered(x.Target) > 0 {
			return e.refuseOrWait(job, exec, x, overlap)
		}
		return e.waitInBuffer(job, exec, x)
	case store.Overlap_OVERLAP_BUFFER_ALL:
		if job.bufferIsFull(x.Target) {
			return e.refuseOrWait(job, exec, x, overlap)
		}
		return e.waitInBuffer(job, exec, x)
	case store.Overlap_OVERLAP_CANCEL_OTHER, store.Overlap_OVERLAP_TERMINATE_OTHER:
		return e.preemptOthers(job, exec, x, overlap)
	default:
		return e.refuseOrWait(job, exec, x, overlap)
	}
}

// bufferIsFull reports whether a job may buffer no further execution for boundNode ("" for any). The
// job's own limit applies to each node, and bufferDefault to all together.
func (job *jobState) bufferIsFull(boundNode string) bool {
	limit := job.definition().BufferMax
	return len(job.state.Buffer) >= bufferDefault || (limit > 0 && int64(job.countBuffered(boundNode)) >= limit)
}

// overlapOf returns the overlap policy that applies to an execution. Its own policy overrides those of its
// job.
func overlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	if x.HasOverlap {
		return x.Overlap
	}
	if x.Origin == store.Origin_ORIGIN_TRIGGER {
		return triggerOverlapOf(def, x)
	}
	return def.Overlap
}

// queueUnlessOverlapping has a new execution wait for its turn, unless its job allows overlaps. So it is not skipped,
// and ends no other.
func queueUnlessOverlapping(job *jobState, x *store.Execution) {
	if job.definition().Overlap != store.Overlap_OVERLAP_ALLOW_ALL {
		x.HasOverlap = true
		x.Overlap = store.Overlap_OVERLAP_QUEUE
	}
}

// triggerOverlapOf returns the overlap policy that a job gives to the trigger x. A trigger with a start
// time is queued while the job is busy, unless overlaps are allowed. For other work, see noteIfWorkWaits.
func triggerOverlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	overlap := def.Overlap
	if def.HasTriggerOverlap {
		overlap = def.TriggerOverlap
	} else if x.WaitsForTurn && mayRefuse(overlap) {
		overlap = store.Overlap_OVERLAP_QUEUE
	}
	if isTimedTrigger(x) && overlap != store.Overlap_OVERLAP_ALLOW_ALL {
		return store.Overlap_OVERLAP_QUEUE
	}
	return overlap
}

// aheadMax is how long before its start an execution may occupy capacity of a node. One that
// starts later, because of jitter, waits in the due index until then.
const aheadMax = 5 * second

// start makes an execution an active one of its job, and gives it a node when it is ready.
func (e *entry) start(job *jobState, exec string, x *store.Execution) error {
	e.activate(job, x)
	if x.ReadyAt > e.now+aheadMax { // too early to occupy a node
		return e.waitForReadyTime(job, exec, x, x.ReadyAt)
	}
	if e.startsAmongMany(x) {
		return e.assignOrPostponeIfTooBig(job, exec, x)
	}
	return e.assignOrQueue(job, exec, x)
}

// startsAmongMany reports whether one step may start many executions like x. An oversized record must not fail them all.
func (e *entry) startsAmongMany(x *store.Execution) bool {
	wasBehindOverdue := e.cmd.GetStartTriggers() != nil && e.follows(triggersWaitBehindOverdue)
	return isTimedTrigger(x) || x.InPlainGroup || wasBehindOverdue
}

// preemptOthers applies the two overlap policies under which a new execution, x, ends the job's earlier
// ones. Buffered ones end as skipped, and active ones are canceled or terminated.
func (e *entry) preemptOthers(job *jobState, exec string, x *store.Execution, policy store.Overlap) error {
	// Between their end and the start of x, the job may look finished. RemoveAfter must not delete it then.
	job.autoRemovalSuspended = true
	defer func() { job.autoRemovalSuspended = false }()
	if err := e.skipBuffered(job, x.Target); err != nil {
		return err
	}
	if !e.tryReserveSweep(job) {
		return e.preemptInSteps(job, exec, x, policy)
	}
	if policy == store.Overlap_OVERLAP_CANCEL_OTHER {
		return e.cancelOther(job, exec, x)
	}
	return e.terminateOther(job, exec, x)
}

// cancelOther cancels the job's executions that the new one, x, would overlap with. x waits in the job's
// buffer until they have ended.
func (e *entry) cancelOther(job *jobState, exec string, x *store.Execution) error {
	others, err := e.listActiveOrBuffered(job, onSameNode(x, func(o *store.Execution) bool { return !cancelRequested(o) }))
	if err != nil {
		return err
	}
	if err := e.waitInBuffer(job, exec, x); err != nil { // first, so that the end of the others starts it
		return err
	}
	for _, o := range others {
		if err := e.requestCancel(job, o.exec, o.x, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// terminateOther ends the job's executions that the new one, x, would overlap with, and starts x without
// waiting for their handlers to return.
func (e *entry) terminateOther(job *jobState, exec string, x *store.Execution) error {
	inAnyState := func(*store.Execution) bool { return true }
	others, err := e.listActiveOrBuffered(job, onSameNode(x, inAnyState))
	if err != nil {
		return err
	}
	for _, o := range others {
		e.revokeToken(job.id, o.exec, o.x, store.Reason_REASON_OVERLAP) // its late result is refused
		if err := e.endExecution(job, o.exec, o.x, store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	// Ending them may have started another, such as one from the job's queue. Then x waits for that one.
	if e.countOverlapping(job, x.Target) > 0 {
		return e.waitInBuffer(job, exec, x)
	}
	return e.start(job, exec, x)
}

// skipBuffered ends the executions that wait in the job's buffer as skipped, because a new one for
// boundNode (or anyNode) preempts them. Those that are bound to other nodes keep waiting.
func (e *entry) skipBuffered(job *jobState, boundNode string) error {
	waiting := job.takeBuffer()
	defer func() { job.takenFromBuffer = nil }()
	isPreempted := func(exec string) bool { return mayShareNode(boundNode, boundNodeOf(exec)) }
	job.state.Buffer = slices.DeleteFunc(slices.Clone(waiting), isPreempted)
	for _, exec := range waiting {
		if !isPreempted(exec) {
			continue
		}
		x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
		if err != nil {
			return err
		}
		if err := e.endWithoutStartingNext(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP); err != nil {
			return err
		}
	}
	return nil
}

// startBuffered goes through the job's buffer: the executions that the overlap policy has made wait for
// earlier ones. It takes them all out, starts those that may start now, and puts the others back.
func (e *entry) startBuffered(job *jobState) (err error) {
	waiting := job.takeBuffer()
	defer func() { job.takenFromBuffer = nil }()
	busyOn := map[string]bool{} // no active execution ends in the loop, so a busy node stays busy
	for i, exec := range waiting {
		node := boundNodeOf(exec)
		if !busyOn[node] {
			if busyOn[node], err = e.giveWayToQueued(job, exec); err != nil {
				return err
			}
		}
		switch {
		case !busyOn[node]:
			x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
			if err == nil {
				_, err = e.startOrMiss(job, exec, x)
			}
			if err != nil {
				return err
			}
		case node == anyNode: // it waits for the whole job, and later ones must not overtake it
			job.state.Buffer = append(job.state.Buffer, waiting[i:]...)
			return nil
		default: // later ones may be bound to a node that is free
			job.state.Buffer = append(job.state.Buffer, exec)
		}
	}
	return nil
}

// giveWayToQueued prepares the start of exec, which waits in the job's buffer. A job has two waiting lists,
// the buffer and the queue (OverlapQueue). If the job is free, queued executions that have waited longer
// than exec start first. stillWaits reports whether the job is busy afterwards, so that exec cannot start.
func (e *entry) giveWayToQueued(job *jobState, exec string) (stillWaits bool, err error) {
	if waits := e.mustWait(job, boundNodeOf(exec)); waits || job.state.Queued == 0 {
		return waits, nil
	}
	x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
	if err != nil {
		return false, err
	}
	if ignoresOrEndsOthers(overlapOf(job.definition(), x)) { // its overlap policy never waits for the queue
		return false, nil
	}
	if err := e.letQueuedGoFirst(job, x); err != nil {
		return false, err
	}
	return e.mustWait(job, x.Target), nil
}

// mustWait reports whether an execution for boundNode (or anyNode) would overlap with an active one, and
// its job forbids that.
func (e *entry) mustWait(job *jobState, boundNode string) bool {
	return job.definition().Overlap != store.Overlap_OVERLAP_ALLOW_ALL && e.countOverlapping(job, boundNode) > 0
}

// startOrMiss starts an execution that has waited for others of its job, which must exist. If it is too late for
// that, it ends the execution, and leaves the start of the next one to the caller.
func (e *entry) startOrMiss(job *jobState, exec string, x *store.Execution) (started bool, err error) {
	if e.obstacleTo(job, x, forActiveOnly) == pastDeadline {
		return false, e.endWithoutStartingNext(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	return true, e.startAfterWaiting(job, exec, x)
}

// startAfterWaiting activates an execution that was buffered or queued behind others of its job, and
// gives it a node when it is ready. After an edit, it may join the plain group instead.
func (e *entry) startAfterWaiting(job *jobState, exec string, x *store.Execution) error {
	if moves, err := e.movesToPlainGroup(job, x); err != nil {
		return err
	} else if moves {
		return e.moveToPlainGroup(job, exec, x)
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	e.dropTimeOfFastClock(x)
	e.activate(job, x)
	if x.ReadyAt > e.now+aheadMax { // too early to occupy a node
		return e.waitForReadyTime(job, exec, x, x.ReadyAt)
	}
	return e.assignOrPostponeIfTooBig(job, exec, x)
}
