package machine

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// What an unfinished execution waits for (Execution.Wait), unless a node has it.
const (
	waitsForNode        = store.Wait_WAIT_ROOM
	waitsAtKey          = store.Wait_WAIT_KEY
	waitsForReadyTime   = store.Wait_WAIT_INSTANT
	waitsForTriggerTime = store.Wait_WAIT_TRIGGER
	waitsForGroupTurn   = store.Wait_WAIT_GROUP
	waitsInBuffer       = store.Wait_WAIT_OVERLAP
	waitsInJobQueue     = store.Wait_WAIT_TURN
	waitsForResume      = store.Wait_WAIT_PAUSE
)

// isActive reports whether an unfinished execution has passed the overlap policy of its job: it runs,
// or waits for a slot, a node or its start time. Others may have to wait for it.
func isActive(x *store.Execution) bool { return inActiveIndex(x) && x.Wait != waitsInBuffer }

// inActiveIndex reports whether an unfinished execution is in the index of active and buffered ones.
// Those in the queue of their job, triggers that wait for their time and most held ones are not, because
// there can be very many.
func inActiveIndex(x *store.Execution) bool {
	return x.Wait != waitsInJobQueue && x.Wait != waitsForTriggerTime && !isHeldAside(x)
}

// parkTrigger stores a trigger among those of its job that wait for their start time. The planner
// watches only the earliest of these times (NextTrigger), and none while the job is paused.
func (e *entry) parkTrigger(job *jobState, exec string, x *store.Execution) error {
	x.Wait, x.Node, x.Incarnation, x.DeadlineAt = waitsForTriggerTime, "", 0, 0
	if err := e.listTimedInGroup(job, exec, x); err != nil {
		return err
	}
	t := triggerEntry(exec, x)
	if err := e.indexWaitingTrigger(job, t); err != nil {
		return err
	}
	if err := e.tx.PutExecution(job.id, exec, x); err != nil {
		return err
	}
	earlierIsWatched := job.state.NextTrigger != 0 && job.state.NextTrigger <= t.At
	if job.state.Paused || earlierIsWatched {
		return nil
	}
	return e.setNextTrigger(job, t.At)
}

// indexWaitingTrigger adds a trigger to the index of those that wait for their time.
func (e *entry) indexWaitingTrigger(job *jobState, t store.TriggerEntry) error {
	job.state.WaitingTriggers++
	if err := e.tx.AssumeNoWaitingTrigger(job.id, t); err != nil { // the entry is new, which saves the store a lookup
		return err
	}
	return e.tx.PutWaitingTrigger(job.id, t)
}

// unindexWaitingTrigger takes a trigger out of the index of those that wait for their time. The
// caller sets the time of the next one.
func (e *entry) unindexWaitingTrigger(job *jobState, exec string, x *store.Execution) error {
	job.state.WaitingTriggers--
	if err := e.unlistTimedInGroup(job, exec, x); err != nil {
		return err
	}
	return e.tx.DeleteWaitingTrigger(job.id, triggerEntry(exec, x))
}

// unparkTrigger removes a trigger from those that wait for their time. If it was the first, the
// planner waits for the next one.
func (e *entry) unparkTrigger(job *jobState, exec string, x *store.Execution) error {
	if err := e.unindexWaitingTrigger(job, exec, x); err != nil || x.ReadyAt != job.state.NextTrigger {
		return err
	}
	return e.scheduleFirstTrigger(job)
}

// waitingTrigger reads an execution that the index of waiting triggers names.
func (e *entry) waitingTrigger(job, exec string) (*store.Execution, error) {
	x, err := e.tx.Execution(job, exec)
	if err == nil && x.GetWait() != waitsForTriggerTime {
		err = fmt.Errorf("trigger %s:%s does not wait for its time or %w", job, exec, errNoRecord)
	}
	return x, err
}

// buffer keeps an execution until the job's others have ended. It does not count as active,
// so it does not block others.
func (e *entry) buffer(job *jobState, exec string, x *store.Execution) error {
	job.state.Buffer = append(job.state.Buffer, exec)
	x.Wait, x.Node, x.Incarnation = waitsInBuffer, "", 0
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	if err := e.putInActiveIndex(job, exec, x); err != nil { // that index lists buffered executions, too
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// watchDeadline has the planner end a waiting execution when its start deadline has passed.
func (e *entry) watchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	return e.putDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec}, job.definitionOrNil())
}

func (e *entry) unwatchDeadline(job *jobState, exec string, x *store.Execution) error {
	if x.DeadlineAt == 0 {
		return nil
	}
	return e.tx.DeleteDue(store.DueEntry{At: x.DeadlineAt, Kind: store.DueDeadline, Job: job.id, Exec: exec})
}

// removeFromBuffer removes the index entries of a buffered execution. The caller has taken
// it out of the buffer.
func (e *entry) removeFromBuffer(job *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	return e.removeFromActiveIndex(job, exec, x)
}

// enterJobQueue adds an execution to the queue of its job, where it waits until the job's earlier ones
// have ended (OverlapQueue).
func (e *entry) enterJobQueue(job *jobState, exec string, x *store.Execution) error {
	x.Wait, x.Node, x.Incarnation = waitsInJobQueue, "", 0
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	w := jobQueueEntry(job.id, exec, x)
	job.state.Queued++
	job.countQueuedRetry(x)
	if err := e.insertIntoQueue(w); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// leaveJobQueue takes an execution out of the queue of its job.
func (e *entry) leaveJobQueue(job *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	job.state.Queued--
	job.uncountQueuedRetry(x)
	return e.deleteFromQueue(jobQueueEntry(job.id, exec, x))
}

// queuedExecution reads an execution that an entry of a job's queue names.
func (e *entry) queuedExecution(job, exec string) (*store.Execution, error) {
	x, err := e.tx.Execution(job, exec)
	if err == nil && x.GetWait() != waitsInJobQueue {
		err = fmt.Errorf("execution %s:%s in the queue of its job does not wait there or %w", job, exec, errNoRecord)
	}
	return x, err
}

// enterLine puts an execution into the line of its group, at its position. The caller saves the group.
func (e *entry) enterLine(job *jobState, g groupState, exec string, x *store.Execution) error {
	x.Wait, x.Node, x.Incarnation = waitsInJobQueue, "", 0
	job.state.Queued++
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	if err := e.addMember(g, store.LineList, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// leaveLine takes an execution out of the line of its group. The caller saves the group.
func (e *entry) leaveLine(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.Queued--
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	return e.removeMember(g, store.LineList, x)
}

// stopWaitingInGroup takes an execution out of the line or the retries of its group.
func (e *entry) stopWaitingInGroup(job *jobState, exec string, x *store.Execution) error {
	return e.changeGroup(job, x, func(g groupState) error {
		if x.Wait == waitsForGroupTurn {
			return e.removeMember(g, store.RetryList, x)
		}
		return e.leaveLine(job, g, exec, x)
	})
}

// activateInGroup counts an execution among the active ones of its group. The caller saves the group.
func (e *entry) activateInGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.ActiveGrouped++
	return e.addMember(g, store.ActiveList, exec, x)
}

// deactivate notes that an execution does not count as active any more, in its job or its group.
func (e *entry) deactivate(job *jobState, exec string, x *store.Execution) error {
	if !isGrouped(x) {
		job.state.Active--
		return nil
	}
	return e.changeGroup(job, x, func(g groupState) error { return e.deactivateInGroup(job, g, exec, x) })
}

// deactivateInGroup reverses activateInGroup. The caller saves the group.
func (e *entry) deactivateInGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.ActiveGrouped--
	if g.Contender == exec {
		g.Contender = ""
	}
	return e.removeMember(g, store.ActiveList, x)
}

// returnToGroup has an active execution that is in no queue wait in its group, at its old position.
// Only one that has started stays active.
func (e *entry) returnToGroup(job *jobState, exec string, x *store.Execution) error {
	clearQueuePosition(x)
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	if !store.HasStarted(x) {
		if err := e.removeFromActiveIndex(job, exec, x); err != nil {
			return err
		}
		return e.changeGroup(job, x, func(g groupState) error {
			if err := e.deactivateInGroup(job, g, exec, x); err != nil {
				return err
			}
			return e.enterLine(job, g, exec, x)
		})
	}
	x.Wait, x.Node, x.Incarnation = waitsForGroupTurn, "", 0
	if err := e.putInActiveIndex(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.PutExecution(job.id, exec, x); err != nil {
		return err
	}
	return e.changeGroup(job, x, func(g groupState) error {
		if g.Contender == exec {
			g.Contender = ""
		}
		return e.addMember(g, store.RetryList, exec, x)
	})
}

// listTimedInGroup lists a trigger that waits for its time in its group, if it has one.
func (e *entry) listTimedInGroup(job *jobState, exec string, x *store.Execution) error {
	if !isGrouped(x) {
		return nil
	}
	x.GroupPosition = e.nextSequence()
	return e.tx.InsertMember(store.TimedMember(job.id, exec, x))
}

// unlistTimedInGroup reverses listTimedInGroup.
func (e *entry) unlistTimedInGroup(job *jobState, exec string, x *store.Execution) error {
	if !isGrouped(x) {
		return nil
	}
	return e.tx.DeleteMember(store.TimedMember(job.id, exec, x))
}

// keepsTurnWhileHeld reports whether a held execution stays active. The later items of its group wait for
// it, and so does all that waited while it had its earlier attempts.
func keepsTurnWhileHeld(x *store.Execution) bool { return x.Group != "" || store.HasStarted(x) }

// isHeldAside reports whether an execution is held, and not active meanwhile. It counts as queued.
func isHeldAside(x *store.Execution) bool { return x.Wait == waitsForResume && !keepsTurnWhileHeld(x) }

// hold has an active execution wait for the end of its job's pause. It must be in no queue.
func (e *entry) hold(job *jobState, exec string, x *store.Execution) error {
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	clearQueuePosition(x)
	x.Wait, x.Node, x.Incarnation, x.DeadlineAt = waitsForResume, "", 0, 0
	if deadline := job.definition().StartDeadline; deadline > 0 && hasStartDeadline(x) {
		x.DeadlineAt = x.ReadyAt + deadline
	}
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	if err := e.tx.PutExecution(job.id, exec, x); err != nil {
		return err
	}
	if err := e.insertIntoQueue(heldEntry(job.id, exec, x)); err != nil {
		return err
	}
	if isGrouped(x) { // a retry may wait behind it
		job.groupsToAdvance = append(job.groupsToAdvance, groupOf(job, x))
	}
	if keepsTurnWhileHeld(x) {
		return e.putInActiveIndex(job, exec, x)
	}
	job.state.Active--
	job.state.Queued++
	return e.removeFromActiveIndex(job, exec, x)
}

// leaveHold takes an execution out of the queue of its job's held executions.
func (e *entry) leaveHold(job *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	if isHeldAside(x) {
		job.state.Queued--
	}
	return e.deleteFromQueue(heldEntry(job.id, exec, x))
}

// heldExecution reads an execution that the queue of held ones names.
func (e *entry) heldExecution(job, exec string) (*store.Execution, error) {
	x, err := e.tx.Execution(job, exec)
	if err == nil && x.GetWait() != waitsForResume {
		err = fmt.Errorf("held execution %s:%s does not wait for a resume or %w", job, exec, errNoRecord)
	}
	return x, err
}

// waitUntil has an execution wait for the time of its next attempt. It still counts as active
// for the overlap policy.
func (e *entry) waitUntil(job *jobState, exec string, x *store.Execution, at int64) error {
	if isGrouped(x) || keyOfSlot(x) != "" && e.isStranded(job, x) { // a grouped one holds up only its group
		if err := e.releaseSlot(x); err != nil {
			return err
		}
	}
	x.Wait, x.ReadyAt, x.Node, x.Incarnation = waitsForReadyTime, at, "", 0
	x.RecallAt = notRecalled // it is on no node now, so drop any request that its node give it back
	if err := e.putDue(store.DueEntry{At: at, Kind: store.DueReady, Job: job.id, Exec: exec}, job.definitionOrNil()); err != nil {
		return err
	}
	if err := e.putInActiveIndex(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// waitForKey queues an execution at its job's concurrency key. One that has a slot already waits
// only for the key's rate, in a queue of its own.
func (e *entry) waitForKey(job *jobState, exec string, x *store.Execution) error {
	key := job.definition().ConcurrencyKey
	queue := keyQueue(key)
	if hasSlot := keyOfSlot(x) == key; hasSlot {
		queue = rateQueue(key)
	}
	if err := e.enqueue(job, exec, x, queue, waitsAtKey); err != nil {
		return err
	}
	return e.scheduleKeyRecheck(key) // jobs that share a key can have different limits, so x may start where others cannot
}

// waitForNode queues an execution until a node that can run it has free capacity.
func (e *entry) waitForNode(job *jobState, exec string, x *store.Execution) error {
	queue := encodeNodeNeeds(job.definition(), x)
	nameOrHash := store.QueueName(queue, job.id, exec)
	if err := e.reserveStartOrFreeSlot(job, x); err != nil {
		return err
	}
	if isHash := nameOrHash != queue; isHash {
		setKey(e, e.m.hashedQueues, nameOrHash, queue)
	}
	return e.enqueue(job, exec, x, queue, waitsForNode)
}

// enqueue adds an execution to a queue, in which it waits for a node or a concurrency key. The queue is
// sorted by rank: the time from which the execution could start, made earlier by its priority. Before
// the first attempt, the start deadline of the job applies.
func (e *entry) enqueue(job *jobState, exec string, x *store.Execution, queue string, wait store.Wait) error {
	x.Wait = wait
	since := max(x.ReadyAt, cmp.Or(job.requeuedAt, e.now))
	if isGrouped(x) && job.requeuedAt == 0 {
		since = e.nextTurn(job)
	}
	rank := since - int64(x.Priority)*agingStep
	setQueuePosition(x, queue, rank)
	x.Node, x.Incarnation, x.DeadlineAt = "", 0, 0
	if hasStartDeadline(x) && job.definition().StartDeadline > 0 {
		x.DeadlineAt = x.ReadyAt + job.definition().StartDeadline
		if err := e.watchDeadline(job, exec, x); err != nil {
			return err
		}
	}
	w := waitingEntry(job.id, exec, x)
	if err := e.insertIntoQueue(w); err != nil {
		return err
	}
	if err := e.putInActiveIndex(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// releaseAttempt notes that a node does not hold an attempt any more. The node's capacity is free
// again, and so is the lock that keeps the job's executions from overlapping.
func (e *entry) releaseAttempt(job *jobState, exec string, x *store.Execution) error {
	if sess := e.m.sessions[x.Node]; sess != nil && sess.Incarnation == x.Incarnation { // a node that has restarted no longer counts it
		setValue(e, &sess.load, sess.load-1)
	}
	x.Wait = store.Wait_WAIT_NONE
	if isGrouped(x) {
		return e.countAttemptEnded(job, x)
	}
	lock, err := e.tx.Lock(lockOf(job.id, x))
	if err != nil {
		return err
	}
	if lock != nil && lock.Execution == exec {
		return e.tx.DeleteLock(lockOf(job.id, x))
	}
	return nil
}

// dequeue takes an execution out of its queue, and stops watching its start deadline. Others at its
// concurrency key may then take its turn, or the start that it had reserved under the key's rate.
func (e *entry) dequeue(job *jobState, exec string, x *store.Execution) error {
	if err := e.unwatchDeadline(job, exec, x); err != nil {
		return err
	}
	if err := e.updateKeyOnDequeue(x); err != nil {
		return err
	}
	w := waitingEntry(job.id, exec, x)
	if nameIsLong := queueOf(w) != unhashedQueueName(x); nameIsLong { // only long names are hashed
		setQueuePosition(x, "", x.Rank) // saves space in the record
	}
	return e.deleteFromQueue(w)
}

// waitForTurn makes an active execution wait for the others of its job. It then neither counts as active
// nor holds a slot of a concurrency key.
func (e *entry) waitForTurn(job *jobState, exec string, x *store.Execution) error {
	job.state.Active--
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	if e.belowLevel(command.Level5) {
		return e.buffer(job, exec, x)
	}
	return e.moveToJobQueue(job, exec, x)
}

// moveToJobQueue takes an execution from the active index to the queue of its job.
func (e *entry) moveToJobQueue(job *jobState, exec string, x *store.Execution) error {
	if err := e.removeFromActiveIndex(job, exec, x); err != nil {
		return err
	}
	clearQueuePosition(x)
	return e.enterJobQueue(job, exec, x)
}

// countActivated counts an execution that has passed the overlap policy. Earlier replacements spare it.
func (e *entry) countActivated(job *jobState, x *store.Execution) {
	job.state.Active++
	if len(e.m.sweeps[job.id].GetReplacements()) > 0 {
		x.ActivatedAfter = e.applied.Sequence
	}
}

// stopWaiting removes an execution from where it is: a queue, the due index, the buffer of its job,
// or its node.
func (e *entry) stopWaiting(job *jobState, exec string, x *store.Execution) error {
	switch x.Wait {
	case waitsForNode, waitsAtKey:
		return e.dequeue(job, exec, x)
	case waitsForReadyTime:
		return e.tx.DeleteDue(store.DueEntry{At: x.ReadyAt, Kind: store.DueReady, Job: job.id, Exec: exec})
	case waitsInBuffer:
		job.state.Buffer = without(job.state.Buffer, exec)
		return e.unwatchDeadline(job, exec, x)
	case waitsForGroupTurn:
		return e.stopWaitingInGroup(job, exec, x)
	case waitsInJobQueue:
		if isGrouped(x) {
			return e.stopWaitingInGroup(job, exec, x)
		}
		return e.leaveJobQueue(job, exec, x)
	case waitsForResume:
		return e.leaveHold(job, exec, x)
	case waitsForTriggerTime:
		return e.unparkTrigger(job, exec, x)
	case store.Wait_WAIT_ASSIGNED:
		return e.releaseAttempt(job, exec, x)
	default:
		return nil
	}
}

// without returns a list that lacks one, and leaves the elements of list as they are.
func without(list []string, one string) []string {
	if len(list) > 0 && list[0] == one { // the usual case needs no copy
		return list[1:]
	}
	out := list[:0:0]
	for _, s := range list {
		if s != one {
			out = append(out, s)
		}
	}
	return out
}

// withdrawUnstarted takes an unstarted execution out of all queues, indexes and counts.
func (e *entry) withdrawUnstarted(job *jobState, exec string, x *store.Execution) error {
	wasActive, wasIndexed := isActive(x), inActiveIndex(x)
	if err := e.stopWaiting(job, exec, x); err != nil || !wasIndexed {
		return err
	}
	if !wasActive { // it was buffered
		return e.removeFromActiveIndex(job, exec, x)
	}
	clearQueuePosition(x)
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	if err := e.deactivate(job, exec, x); err != nil {
		return err
	}
	return e.removeFromActiveIndex(job, exec, x)
}

// beforeAssign holds what assignOrQueue may change in its arguments, which a savepoint does not cover.
type beforeAssign struct {
	execution *store.Execution
	active    uint64
	lastNode  string
	buffer    []string

	queued, queuedRetries, activeGrouped uint64
	queuedSuccessUpTo                    string
}

// copyBeforeAssign copies all that assignOrQueue may change in job and x, so that it can be undone.
func copyBeforeAssign(job *jobState, x *store.Execution) beforeAssign {
	st := job.state
	return beforeAssign{proto.CloneOf(x), st.Active, st.LastNode, st.Buffer, st.Queued, st.QueuedRetries, st.ActiveGrouped, st.QueuedSuccessUpTo}
}

// restore sets job and x back to what copyBeforeAssign has copied.
func (b beforeAssign) restore(job *jobState, x *store.Execution) {
	job.state.Active, job.state.LastNode, job.state.Buffer = b.active, b.lastNode, b.buffer
	job.state.Queued, job.state.QueuedRetries, job.state.QueuedSuccessUpTo = b.queued, b.queuedRetries, b.queuedSuccessUpTo
	job.state.ActiveGrouped = b.activeGrouped
	proto.Reset(x)
	proto.Merge(x, b.execution)
}
