package machine

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// An unfinished execution is in one of these states. docs/design.md draws how it passes through them.
//
//	state                 its list                             counted in       active index  keeps its slot
//	waitsForTriggerTime   the job's waiting triggers           WaitingTriggers  no            no
//	  with a group        also the group's timed list
//	waitsInBuffer         the job's buffer                     its length       yes           no
//	waitsInJobQueue       the job's queue "turn:"              Queued           no            no
//	  with a group        the group's line                     Queued           no            no
//	waitsForResume        the job's queue "held:"              Queued           no            no
//	  started, or grouped the same                             Active           yes           no
//	waitsForReadyTime     the due index                        Active           yes           unless grouped, sleeping or stranded
//	waitsForGroupTurn     the group's retries                  Active           yes           no
//	waitsForCall          the job's queue "call:"              Active           yes           no
//	waitsAtKey            the key's queue "key:" or "rate:"    Active           yes           in "rate:"
//	waitsForNode          a queue such as "handler:mail"       Active           yes           unless stranded, or in the job's own
//	onNode                the node's load                      Active           yes           yes
//	  on standby          none                                 Active           yes           no
//
// For an execution with a group, Active stands for ActiveGrouped. So it does for one that has given up its turn, in
// waitsForResume or for a sleep; that goes on to the job's queue. Only this file sets Execution.Wait and changes
// these counts. Each list has one function that enters it, and stopWaiting leaves all of them. In between, an
// execution is inTransit, which is never stored: its caller has it enter the next state, or ends it. It stays
// active or not, until activate or deactivate changes that.
//
// The drawing leaves out the ways back. An execution mainly returns:
//
//   - to waitsForTriggerTime, when its trigger is moved or replaced;
//   - to the job's queue or the group's line, after an edit or a pause, or when an earlier item of its group comes back;
//   - from onNode to the first active state, when a node gives its attempt back unstarted;
//   - to waitsForReadyTime, when it is an early run and leaves its slot to others;
//   - from waitsAtKey or waitsForNode to waitsForResume, when its turn comes during a pause;
//   - from waitsForNode to waitsAtKey, when it has no slot, or others have used up its rate.
//
// A new state needs:
//
//   - a value of Wait in store/record.proto and store/record_types.go;
//   - a function that enters it, and cases in stopWaiting, inActiveIndex and canMissDeadline;
//   - its place in assignOrQueue, queueForTurn and obstacleTo;
//   - rules for an edit (rewind_queued.go), a deletion (sweep.go) and a restore (store/backup_check.go);
//   - a check of its list and its count in audit_test.go;
//   - a name for users, in waitNames (execution.go in the root) and internal/ledger/missing.go.
const (
	waitsForTriggerTime = store.Wait_WAIT_TRIGGER
	waitsInBuffer       = store.Wait_WAIT_OVERLAP
	waitsInJobQueue     = store.Wait_WAIT_TURN
	waitsForResume      = store.Wait_WAIT_PAUSE
	waitsForReadyTime   = store.Wait_WAIT_INSTANT
	waitsForGroupTurn   = store.Wait_WAIT_GROUP
	waitsForCall        = store.Wait_WAIT_CALL
	waitsAtKey          = store.Wait_WAIT_KEY
	waitsForNode        = store.Wait_WAIT_ROOM
	onNode              = store.Wait_WAIT_ASSIGNED
	inTransit           = store.Wait_WAIT_NONE
)

// isActive reports whether an unfinished execution has passed the overlap policy of its job, so that others may have
// to wait for it. An execution in transit counts as active.
func isActive(x *store.Execution) bool { return inActiveIndex(x) && x.Wait != waitsInBuffer }

// inActiveIndex reports whether an unfinished execution is in the active index. The index leaves out the states in
// which very many executions can wait.
func inActiveIndex(x *store.Execution) bool {
	return x.Wait != waitsInJobQueue && x.Wait != waitsForTriggerTime && !isHeldAside(x)
}

// isInLine reports whether an execution waits in the line of its group.
func isInLine(x *store.Execution) bool { return x.Wait == waitsInJobQueue && isGrouped(x) }

// staysActiveWhileHeld reports whether a held execution stays active. It does if it has a group or has started.
func staysActiveWhileHeld(x *store.Execution) bool { return isGrouped(x) || store.HasStarted(x) }

// isHeldAside reports whether an execution is held, and not active meanwhile.
func isHeldAside(x *store.Execution) bool {
	return x.Wait == waitsForResume && !staysActiveWhileHeld(x)
}

// canMissDeadline reports whether the planner ends an execution in this state at its deadline.
func canMissDeadline(state store.Wait) bool {
	switch state {
	case waitsInBuffer, waitsInJobQueue, waitsForResume, waitsForGroupTurn, waitsForCall, waitsAtKey, waitsForNode:
		return true
	}
	return false
}

// loadWaiting reads an execution that a list or queue names. It fails if the execution is not in the state of that
// list.
func (e *entry) loadWaiting(job, exec string, state store.Wait) (*store.Execution, error) {
	x, err := e.tx.Execution(job, exec)
	if err == nil && x.GetWait() != state {
		err = fmt.Errorf("execution %s:%s is not in the state %s or %w", job, exec, state, errNoRecord)
	}
	return x, err
}

// enter writes an execution in a new state, with the index entries that several states have.
func (e *entry) enter(job *jobState, exec string, x *store.Execution, state store.Wait) error {
	x.Wait = state
	if state != onNode {
		x.Node = ""
		x.Incarnation = 0
	}
	if state != waitsForCall && !store.IsOpener(x) {
		x.CallAt = never
	}
	x.Kind = job.kind()
	if canMissDeadline(state) {
		if x.FirstStart != never {
			x.DeadlineAt = e.retryDeadlineOf(job, x)
		}
		if err := e.watchDeadline(job, exec, x); err != nil {
			return err
		}
	}
	if err := e.watchExpiry(job, exec, x); err != nil {
		return err
	}
	if inActiveIndex(x) {
		if err := e.putInActiveIndex(job, exec, x); err != nil {
			return err
		}
	} else if !wasAttempted(x) && e.follows(unlistedForgetsPreviousSuccess) {
		x.PreviousSuccessUpTo = "" // no handler has seen it, and only the index keeps retention from removing it
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// waitForTriggerTime has a trigger wait for its start time. The planner watches only the earliest of a job's
// times (NextTrigger), and none while the job is paused.
func (e *entry) waitForTriggerTime(job *jobState, exec string, x *store.Execution) error {
	x.DeadlineAt = 0
	x.InPlainGroup = false // the job may have another definition by then
	job.state.WaitingTriggers++
	if isGrouped(x) {
		x.GroupPosition = e.nextSequence()
		if err := e.tx.InsertMember(store.TimedMember(job.id, exec, x)); err != nil {
			return err
		}
	}
	if err := e.tx.insertWaitingTrigger(job.id, triggerEntry(exec, x)); err != nil {
		return err
	}
	if earlierIsWatched := job.state.NextTrigger != never && job.state.NextTrigger <= x.ReadyAt; !earlierIsWatched && !job.state.Paused {
		if err := e.setNextTrigger(job, x.ReadyAt); err != nil {
			return err
		}
	}
	return e.enter(job, exec, x, waitsForTriggerTime)
}

// waitInBuffer has an execution wait until the job's others have ended.
func (e *entry) waitInBuffer(job *jobState, exec string, x *store.Execution) error {
	job.state.Buffer = append(job.state.Buffer, exec)
	return e.enter(job, exec, x, waitsInBuffer)
}

// waitInJobQueue has an execution wait until the job's earlier ones have ended (OverlapQueue).
func (e *entry) waitInJobQueue(job *jobState, exec string, x *store.Execution) error {
	job.state.Queued++
	job.countQueuedRetry(x)
	if err := e.insertIntoQueue(jobQueueEntry(job.id, exec, x)); err != nil {
		return err
	}
	return e.enter(job, exec, x, waitsInJobQueue)
}

// waitInLine puts an execution into the line of its group, at its position. The caller saves the group.
func (e *entry) waitInLine(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.Queued++
	job.countTowardCall(1)
	if err := e.addMember(g, store.LineList, exec, x); err != nil {
		return err
	}
	return e.enter(job, exec, x, waitsInJobQueue)
}

// waitForResume has an active execution wait for the end of its job's pause.
func (e *entry) waitForResume(job *jobState, exec string, x *store.Execution) (err error) {
	switch {
	case !staysActiveWhileHeld(x):
		job.state.Queued++
		err = e.deactivate(job, exec, x)
	case e.isHeldOutOfTurn(job, x):
		job.keepPlaceInLine(x)
		err = e.giveUpTurn(job, exec, x)
	default:
		err = e.releaseSlot(x)
	}
	if err != nil {
		return err
	}
	if isGrouped(x) { // a retry may wait behind it
		job.groupsToAdvance = append(job.groupsToAdvance, groupOf(job, x))
	}
	clearQueuePosition(x)
	x.DeadlineAt = e.startDeadlineOf(job, x)
	if err := e.insertIntoQueue(heldEntry(job.id, exec, x)); err != nil {
		return err
	}
	return e.enter(job, exec, x, waitsForResume)
}

// waitForReadyTime has an active execution wait for the time of its next attempt.
func (e *entry) waitForReadyTime(job *jobState, exec string, x *store.Execution, at int64) error {
	delaysOnlyItsGroup := isGrouped(x) || runsInParallel(job.definitionOrNil(), x)
	if delaysOnlyItsGroup || x.Sleeping || (keyOfSlot(x) != "" && e.isStranded(job, x)) {
		if err := e.releaseSlot(x); err != nil {
			return err
		}
	}
	x.ReadyAt = at
	x.RecallAt = notRecalled // it is on no node now that could give it back
	if at != store.Forever {
		if err := e.putDue(readyEntry(job.id, exec, x), job.definitionOrNil()); err != nil {
			return err
		}
	}
	return e.enter(job, exec, x, waitsForReadyTime)
}

func readyEntry(job, exec string, x *store.Execution) store.DueEntry {
	return store.DueEntry{At: x.ReadyAt, Kind: store.DueReady, Job: job, Exec: exec}
}

// waitInGroup has an active execution wait in its group, at its old position. If it has started, it stays active,
// and waits among the group's retries. Otherwise it goes back into the line.
func (e *entry) waitInGroup(job *jobState, exec string, x *store.Execution) error {
	clearQueuePosition(x)
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	return e.changeGroup(job, x, func(g groupState) error {
		if !store.HasStarted(x) {
			if err := e.deactivateInGroup(job, g, exec, x); err != nil {
				return err
			}
			return e.waitInLine(job, g, exec, x)
		}
		g.dropContender(exec)
		if x.InPlainGroup {
			if err := e.moveToEnd(g, exec, x); err != nil {
				return err
			}
		}
		if err := e.addMember(g, store.RetryList, exec, x); err != nil {
			return err
		}
		return e.enter(job, exec, x, waitsForGroupTurn)
	})
}

// waitForCall has the contender of a group wait until a call takes it along, or it opens one (open_call.go).
func (e *entry) waitForCall(job *jobState, exec string, x *store.Execution) error {
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return err
	}
	x.DeadlineAt = e.deadlineOf(job, x)
	job.countTowardCall(countReady(job.definition(), g, x))
	return e.enterCallQueue(job, exec, x, e.callTime(job.definition(), g, x), e.rankOf(job, x))
}

// enterCallQueue queues an execution whose call is due at a time. The queue is in the order of the turns, or of those
// times if each group has calls of its own.
func (e *entry) enterCallQueue(job *jobState, exec string, x *store.Execution, at, turn int64) error {
	x.CallAt = at
	setQueuePosition(x, callQueueOf(job, x), turn)
	if job.definition().Batch.ByGroup {
		x.Rank = at
	}
	e.noteCallQueue(job.id, at)
	if err := e.insertIntoQueue(callEntry(job.id, exec, x)); err != nil {
		return err
	}
	return e.enter(job, exec, x, waitsForCall)
}

func callEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	return store.WaitingEntry{Class: unhashedQueueName(x), Rank: x.Rank, Job: job, Exec: exec}
}

// waitAtKey queues an active execution at its job's concurrency key. If it has a slot already, it waits only for the
// key's rate, in a separate queue.
func (e *entry) waitAtKey(job *jobState, exec string, x *store.Execution) error {
	key := job.definition().ConcurrencyKey
	queue := keyQueue(key)
	if keyOfSlot(x) == key {
		queue = rateQueue(key)
	}
	if e.follows(keysHaveLanes) {
		queue += laneDemand(x.Lane)
	}
	if err := e.enqueue(job, exec, x, queue, waitsAtKey); err != nil {
		return err
	}
	return e.scheduleKeyRecheck(key) // jobs that share a key can have different limits, so x may start where others cannot
}

// waitForNode queues an active execution until a node that can run it has free capacity.
func (e *entry) waitForNode(job *jobState, exec string, x *store.Execution) error {
	if err := e.reserveStartOrFreeSlot(job, x); err != nil {
		return err
	}
	return e.enqueueForNode(job, exec, x, encodeNodeNeeds(job.definition(), x))
}

// waitInOwnQueue queues an active execution, without a slot, until a node has free capacity and Job.Parallel allows
// another attempt there; see parallel.go.
func (e *entry) waitInOwnQueue(job *jobState, exec string, x *store.Execution) error {
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	return e.enqueueForNode(job, exec, x, ownQueue(job, x))
}

func (e *entry) enqueueForNode(job *jobState, exec string, x *store.Execution, queue string) error {
	stored := store.QueueName(queue, job.id, exec)
	if stored != queue {
		setKey(e, e.m.hashedQueues, stored, queue)
	}
	e.m.nodeQueuesToCheck[stored] = true
	return e.enqueue(job, exec, x, queue, waitsForNode)
}

// enqueue adds an execution to the queue for a node or at a concurrency key.
func (e *entry) enqueue(job *jobState, exec string, x *store.Execution, queue string, state store.Wait) error {
	setQueuePosition(x, queue, e.rankOf(job, x))
	x.DeadlineAt = e.startDeadlineOf(job, x)
	// An execution that waits for its own node takes no room from the job's executions on other nodes.
	hasSlotForAnyNode := keyOfSlot(x) != "" && !boundToNode(x)
	x.PastLimit = e.hasLimit(job) && (state == waitsAtKey || hasSlotForAnyNode)
	if x.PastLimit {
		job.state.PastLimit++
	}
	w := waitingEntry(job.id, exec, x)
	e.noteChangedQueue(queueOf(w))
	if err := e.insertIntoQueue(w); err != nil {
		return err
	}
	return e.enter(job, exec, x, state)
}

// putOnNode gives an active execution to a node. With exclusive, it takes the lock that keeps the job's
// executions from overlapping.
func (e *entry) putOnNode(job *jobState, exec string, x *store.Execution, node string, exclusive bool) error {
	sess := e.m.sessions[node]
	turn := queuedAt(x)
	clearQueuePosition(x)
	if isOnStandby(x) {
		x.OwnTurn = turn
	} else if e.m.standsForCall(x.Call) {
		setValue(e, &sess.load, sess.load+1)
	}
	x.Node = node
	x.Incarnation = sess.Incarnation
	x.DeadlineAt = 0
	if err := e.joinTrial(job, x); err != nil {
		return err
	}
	if err := e.takeLock(job, exec, x, exclusive); err != nil {
		return err
	}
	return e.enter(job, exec, x, onNode)
}

// stopWaiting takes an execution out of the list of its state, if it is in one, or from its node.
func (e *entry) stopWaiting(job *jobState, exec string, x *store.Execution) error {
	switch {
	case isInLine(x), x.Wait == waitsForGroupTurn:
		return e.changeGroup(job, x, func(g groupState) error { return e.stopWaitingInGroup(job, g, exec, x) })
	case x.Wait == waitsForTriggerTime:
		if err := e.stopWaitingForTime(job, exec, x); err != nil || x.ReadyAt != job.state.NextTrigger {
			return err
		}
		return e.scheduleFirstTrigger(job)
	}
	state, err := e.leave(job, exec, x)
	if err != nil {
		return err
	}
	switch state {
	case waitsInBuffer:
		job.removeFromBuffer(exec)
	case waitsInJobQueue:
		job.state.Queued--
		job.uncountQueuedRetry(x)
		return e.deleteFromQueue(jobQueueEntry(job.id, exec, x))
	case waitsForResume:
		if !staysActiveWhileHeld(x) {
			job.state.Queued--
		}
		return e.deleteFromQueue(heldEntry(job.id, exec, x))
	case waitsForReadyTime:
		due := readyEntry(job.id, exec, x)
		x.Sleeping = false
		if x.Awaited != store.Awaited_AWAITED_NONE {
			e.leaveWait(x)
		}
		return e.tx.DeleteDue(due)
	case waitsForCall:
		e.noteCallQueue(job.id, never)
		return e.deleteFromQueue(callEntry(job.id, exec, x))
	case waitsAtKey, waitsForNode:
		return e.dequeue(job, exec, x, state)
	case onNode:
		return e.takeFromNode(job, exec, x)
	}
	return nil
}

// leave puts an execution in transit, takes its deadline out of the due index, and returns the state that it was in.
// The active index stays as it is.
func (e *entry) leave(job *jobState, exec string, x *store.Execution) (state store.Wait, err error) {
	state = x.Wait
	x.Wait = inTransit
	if canMissDeadline(state) {
		err = e.unwatchDeadline(job, exec, x)
	}
	return state, err
}

// stopWaitingInGroup takes an execution out of the line or the retries of its group. The caller saves the group.
func (e *entry) stopWaitingInGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	state, err := e.leave(job, exec, x)
	switch {
	case err != nil:
		return err
	case state == waitsForGroupTurn:
		return e.removeMember(g, store.RetryList, x)
	}
	job.state.Queued--
	return e.removeMember(g, store.LineList, x)
}

// stopWaitingForTime takes a trigger out of the lists in which it waits for its time. The caller updates the job's
// NextTrigger.
func (e *entry) stopWaitingForTime(job *jobState, exec string, x *store.Execution) error {
	x.Wait = inTransit
	job.state.WaitingTriggers--
	if isGrouped(x) {
		if err := e.tx.DeleteMember(store.TimedMember(job.id, exec, x)); err != nil {
			return err
		}
	}
	return e.tx.DeleteWaitingTrigger(job.id, triggerEntry(exec, x))
}

// takeBuffer empties the buffer, and returns its executions. The caller puts back the executions that keep waiting,
// and then resets takenFromBuffer. Removing each from the middle would take quadratic time.
func (job *jobState) takeBuffer() (waiting []string) {
	waiting = job.state.Buffer
	job.state.Buffer = nil
	job.takenFromBuffer = nil
	if len(waiting) > 0 {
		job.takenFromBuffer = map[string]bool{}
	}
	for _, exec := range waiting {
		job.takenFromBuffer[exec] = true // so that countOverlapping does not take it for an active one
	}
	return waiting
}

// removeFromBuffer takes an execution out of the buffer. It never changes the elements of the old list, because an
// undo may bring that list back.
func (job *jobState) removeFromBuffer(exec string) {
	list := job.state.Buffer
	last := len(list) - 1
	switch {
	case job.takenFromBuffer[exec]:
		delete(job.takenFromBuffer, exec)
	case last >= 0 && list[0] == exec: // the usual cases need no copy
		job.state.Buffer = list[1:]
	case last >= 0 && list[last] == exec:
		job.state.Buffer = list[:last:last]
	default:
		job.state.Buffer = slices.DeleteFunc(slices.Clone(list), func(one string) bool { return one == exec })
	}
}

// dequeue takes an execution out of the queue at a concurrency key or for a node. Others at its key may then take
// its turn, or the start that it had reserved under the key's rate.
func (e *entry) dequeue(job *jobState, exec string, x *store.Execution, state store.Wait) (err error) {
	if state == waitsAtKey {
		err = e.scheduleKeyRecheck(keyOfQueue(unhashedQueueName(x)))
	} else {
		err = e.releaseReservedStart(x)
	}
	if err != nil {
		return err
	}
	job.uncountPastLimit(x)
	w := waitingEntry(job.id, exec, x)
	e.noteChangedQueue(queueOf(w))
	if queueOf(w) != unhashedQueueName(x) { // such a long name takes space in the record
		setQueuePosition(x, "", x.Rank)
	}
	return e.deleteFromQueue(w)
}

// uncountPastLimit frees the room under Job.Parallel that an execution holds while it waits, if it holds any.
func (job *jobState) uncountPastLimit(x *store.Execution) {
	if x.PastLimit {
		x.PastLimit = false
		job.state.PastLimit--
	}
}

// takeFromNode frees the capacity that an attempt has taken, and the lock of its job.
func (e *entry) takeFromNode(job *jobState, exec string, x *store.Execution) error {
	switch sess := e.m.sessions[x.Node]; {
	case isOnStandby(x):
		endStandby(x)
	case e.callGoesOn(x):
		x.Slot = ""
	case e.hasSuccessor(job, x):
		e.vacate(job, x)
	case sess != nil && sess.Incarnation == x.Incarnation: // a node that has restarted does not count it
		setValue(e, &sess.load, sess.load-1)
	}
	if err := e.leaveTrial(x); err != nil {
		return err
	}
	if err := e.discardIncomplete(job, exec, x); err != nil {
		return err
	}
	if err := e.dropLock(job, exec, x); err != nil || !isGrouped(x) {
		return err
	}
	return e.countAttemptEnded(job, x)
}

// activate counts an execution without a group that has passed the overlap policy. Earlier preemptions spare it.
func (e *entry) activate(job *jobState, x *store.Execution) {
	job.state.Active++
	if len(e.m.sweeps[job.id].GetReplacements()) > 0 {
		x.ActivatedAfter = e.applied.Sequence
	}
}

// activateInGroup counts an execution as active, in its job and in its group. The caller saves the group.
func (e *entry) activateInGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.ActiveGrouped++
	return e.addMember(g, store.ActiveList, exec, x)
}

// activateInPlainGroup makes an active execution the contender of the empty plain group. It keeps its place in the queue
// for a slot or a node.
func (e *entry) activateInPlainGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.Active--
	if err := e.removeFromActiveIndex(job, exec, x); err != nil {
		return err
	}
	x.InPlainGroup = true
	x.GroupPosition = e.takePosition(g)
	if err := e.activateInGroup(job, g, exec, x); err != nil {
		return err
	}
	if err := e.makeContender(job, g, exec, x); err != nil {
		return err
	}
	return e.enter(job, exec, x, x.Wait)
}

// deactivate has an execution in transit give up its slot, and stop counting as active.
func (e *entry) deactivate(job *jobState, exec string, x *store.Execution) error {
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	if isGrouped(x) {
		return e.changeGroup(job, x, func(g groupState) error { return e.deactivateInGroup(job, g, exec, x) })
	}
	if x.GaveUpTurn {
		job.state.ActiveGrouped--
	} else {
		job.state.Active--
	}
	x.GaveUpTurn = false
	return e.removeFromActiveIndex(job, exec, x)
}

// giveUpTurn lets the others of a job start although an active execution without a group is unfinished. Like a member of a
// group, it stays in the active index, and blocks none of them. It must be in transit.
func (e *entry) giveUpTurn(job *jobState, exec string, x *store.Execution) error {
	err := e.deactivate(job, exec, x)
	x.GaveUpTurn = true
	job.state.ActiveGrouped++
	return err
}

// deactivateInGroup stops counting an execution as active, in its job and in its group. The execution must have no
// slot. The caller saves the group.
func (e *entry) deactivateInGroup(job *jobState, g groupState, exec string, x *store.Execution) error {
	job.state.ActiveGrouped--
	g.dropContender(exec)
	if err := e.removeMember(g, store.ActiveList, x); err != nil {
		return err
	}
	return e.removeFromActiveIndex(job, exec, x)
}

// withdraw takes an unfinished execution out of all lists, indexes and counts.
func (e *entry) withdraw(job *jobState, exec string, x *store.Execution) error {
	wasActive := isActive(x)
	wasIndexed := inActiveIndex(x)
	if err := e.stopWaiting(job, exec, x); err != nil || !wasIndexed {
		return err
	}
	if wasActive {
		return e.deactivate(job, exec, x)
	}
	return e.removeFromActiveIndex(job, exec, x)
}

// waitForOthers makes an active execution wait for the others of its job after all; see mustWaitForOthers.
func (e *entry) waitForOthers(job *jobState, exec string, x *store.Execution) error {
	if !e.follows(forbiddenOverlapsAreQueued) { // it stays in the active index
		job.state.Active--
		if err := e.releaseSlot(x); err != nil {
			return err
		}
		return e.waitInBuffer(job, exec, x)
	}
	return e.moveToJobQueue(job, exec, x)
}

// moveToJobQueue takes an active or buffered execution to the queue of its job.
func (e *entry) moveToJobQueue(job *jobState, exec string, x *store.Execution) error {
	if err := e.withdraw(job, exec, x); err != nil {
		return err
	}
	clearQueuePosition(x)
	return e.waitInJobQueue(job, exec, x)
}

// copyForUndo returns a function that sets x and the counts of its job back to what they are now. Call it before x
// enters a state, because a savepoint does not cover them.
func copyForUndo(job *jobState, x *store.Execution) (restore func() error) {
	st := job.state
	old, err := x.MarshalVT() // several times as fast as a clone, and much smaller
	active := st.Active
	grouped := st.ActiveGrouped
	queued := st.Queued
	buffer := st.Buffer
	retries := st.QueuedRetries
	successUpTo := st.QueuedSuccessUpTo
	lastNode := st.LastNode
	pastLimit := st.PastLimit
	return func() error {
		if err != nil {
			return err
		}
		st.Active = active
		st.ActiveGrouped = grouped
		st.Queued = queued
		st.Buffer = buffer
		st.QueuedRetries = retries
		st.QueuedSuccessUpTo = successUpTo
		st.LastNode = lastNode
		st.PastLimit = pastLimit
		x.Reset()
		return x.UnmarshalVT(old)
	}
}
