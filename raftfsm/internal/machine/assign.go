package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// agingStep is how long an execution waits before it ranks like one of the next higher
// priority. The rank is fixed when it is queued, so no execution starves.
const agingStep = minute

// assignOrQueue gives a ready execution to a node, or queues it. It first needs a slot of its job's
// concurrency key, then a node with free capacity.
func (e *entry) assignOrQueue(job *jobState, exec string, x *store.Execution) error {
	if isGrouped(x) {
		if contends, err := e.contendOrWait(job, exec, x); err != nil || !contends {
			return err
		}
	}
	if e.pauseHolds(job, x) {
		return e.waitForResume(job, exec, x)
	}
	if sharesCalls(job.definition(), x) {
		return e.waitForCall(job, exec, x)
	}
	x.CallAt = never
	if e.beginsInOwnQueue(job, exec, x) {
		return e.waitInOwnQueue(job, exec, x)
	}
	if passed, err := e.takeSlotOrQueue(job, exec, x); err != nil || !passed {
		return err
	}
	return e.findNodeOrQueue(job, exec, x)
}

// findNodeOrQueue gives an execution to a node with free capacity. If there is none, or if others are
// queued already, it queues the execution. Executions that need the same of a node share a queue, which is
// named after those needs, such as "handler:mail".
func (e *entry) findNodeOrQueue(job *jobState, exec string, x *store.Execution) error {
	queue := encodeNodeNeeds(job.definition(), x)
	nameOrHash := store.QueueName(queue, job.id, exec) // a hash if the three are too long for one store key
	if e.m.waitingForNode[nameOrHash] == 0 {
		if node := e.chooseNode(e.within(job, parseNodeNeeds(queue)), job, x); node != "" {
			if awaited, err := e.othersWaitFor(node); err != nil {
				return err
			} else if !awaited {
				return e.assign(job, exec, x, node)
			}
		}
	}
	return e.waitForNode(job, exec, x)
}

// preferredNode returns the node where a sticky job ran last, and "" for other jobs.
func (job *jobState) preferredNode() string {
	if job.definition().Sticky {
		return job.state.LastNode
	}
	return ""
}

// rankOf returns the place of an execution that enters the queue for a slot or a node: the time from which it
// could start, made earlier by its priority.
func (e *entry) rankOf(job *jobState, x *store.Execution) int64 {
	since := max(x.ReadyAt, cmp.Or(job.requeuedAt, e.now))
	if isGrouped(x) && job.requeuedAt == never {
		since = e.nextTurn(job) - headStartOf(x)
	}
	return Rank(since, x.Priority)
}

// Rank returns the place of work that has waited since a time. The lowest goes first.
func Rank(since int64, priority int32) int64 { return since - int64(priority)*agingStep }

// setQueuePosition notes in an execution's record in which queue it waits. Lower ranks start first.
func setQueuePosition(x *store.Execution, queue string, rank int64) {
	x.Class = queue
	x.Rank = rank
}

// clearQueuePosition notes in an execution's record that it is in no queue.
func clearQueuePosition(x *store.Execution) {
	x.Class = ""
	x.Rank = 0
	x.OwnTurn = 0
}

// unhashedQueueName returns the name of the queue that an execution waits in, such as "handler:mail". The
// store's keys have a hash instead if the name is too long.
func unhashedQueueName(x *store.Execution) string { return x.Class }

// queueOf returns the name under which the queue of an entry is stored.
func queueOf(w store.WaitingEntry) string { return w.Class }

// waitingEntry is an execution's entry in the queue that it waits in.
func waitingEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	queue := store.QueueName(unhashedQueueName(x), job, exec)
	return store.WaitingEntry{Class: queue, Rank: x.Rank, Job: job, Exec: exec}
}

// assign gives the next attempt of an execution to a node, with a new fencing token. If the job's executions must
// not overlap, the execution also takes the job's lock. If another execution still has the lock, which happens only
// after an edit, x waits for its turn instead (waitForOthers).
func (e *entry) assign(job *jobState, exec string, x *store.Execution, node string) error {
	if isExpiredAt(job, x, e.now) { // its end may pause the job, so that is left to a command of the planner
		return e.stepAside(job, exec, x, e.now)
	}
	if isCanceled, err := e.awaitsCancel(exec, x); err != nil {
		return err
	} else if isCanceled {
		return e.stepAside(job, exec, x, e.now+postponement)
	}
	if givesWay, err := e.mustGiveWay(job, x, node); err != nil {
		return err
	} else if givesWay {
		return e.giveWay(job, exec, x)
	}
	if e.turnsAway(node, job, x) {
		return e.waitForTrial(job, exec, x, node)
	}
	if isGrouped(x) {
		if starts, err := e.startOrReturn(job, exec, x); err != nil || !starts {
			return err
		}
	}
	exclusive := !isGrouped(x) && overlapOf(job.definition(), x) != store.Overlap_OVERLAP_ALLOW_ALL
	if exclusive {
		if waits, err := e.mustWaitForOthers(job, exec, x); err != nil {
			return err
		} else if waits {
			return e.waitForOthers(job, exec, x)
		}
	}
	if sharesCalls(job.definition(), x) && e.takesCalls(node, job.definition()) {
		return e.assignCall(job, ledgerRecord{exec, x}, node)
	}
	x.Call = 0
	x.CallSize = 0
	if err := e.countStartForRate(job, x); err != nil {
		return err
	}
	if err := e.countStartForGroupRate(job, x); err != nil {
		return err
	}
	return e.beginAttempt(job, exec, x, node, exclusive)
}

// beginAttempt gives a node the next attempt of an execution that has passed all limits.
func (e *entry) beginAttempt(job *jobState, exec string, x *store.Execution, node string, exclusive bool) error {
	x.CallIsErased = false
	x.Token = e.nextSequence()
	x.Version = job.version()
	if err := e.setPreviousSuccess(job, exec, x); err != nil { // the handler may ask for it
		return err
	}
	if err := e.passToNewSchedule(job, exec, x); err != nil {
		return err
	}
	x.Attempts = store.AttemptNumber(x) + 1
	e.discountPauses(job, x)
	x.NotAhead = false
	x.AssignedFor = never
	if job.definition().Retry.GetMaxElapsed() > 0 && e.interruptionsBeginDeadline() { // a lost attempt reports no start
		x.AssignedFor = max(x.ReadyAt, e.now)
	}
	if job.definition().Sticky { // the job prefers the node that ran it last
		job.state.LastNode = node
	}
	payload, err := e.payloadForAssignment(job.id, exec, x)
	if err != nil {
		return err
	}
	e.eff.Assigned = append(e.eff.Assigned, command.Assignment{Job: job.id, Exec: exec, Execution: x, Record: job.record, Payload: payload})
	e.report(command.ExecutionAssigned, job.id, exec, x)
	return e.putOnNode(job, exec, x, node, exclusive)
}

// stepAside has an execution that was about to get a node wait for a time instead.
func (e *entry) stepAside(job *jobState, exec string, x *store.Execution, until int64) error {
	if isGrouped(x) {
		err := e.changeGroup(job, x, func(g groupState) error {
			g.dropContender(exec)
			return nil
		})
		if err != nil {
			return err
		}
	}
	clearQueuePosition(x)
	e.checkQueuesAgain = true // another execution can have its place
	return e.waitForReadyTime(job, exec, x, until)
}

// payloadOf returns the payload of an execution: its own, or else that of its job.
func (e *entry) payloadOf(job *jobState, exec string, x *store.Execution) ([]byte, error) {
	if !x.HasPayload {
		return job.definition().Payload, nil
	}
	p, err := e.tx.Payload(job.id, exec)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, fmt.Errorf("execution %s:%s has lost its payload", job.id, exec)
	}
	return p.Data, nil
}

// requeue moves a queued execution to the queue that its edited job calls for.
func (e *entry) requeue(job *jobState, exec string, x *store.Execution) error {
	if x.Wait == waitsForReadyTime { // it is in no queue
		if runsInParallel(job.definition(), x) {
			if err := e.releaseSlot(x); err != nil {
				return err
			}
		}
		return e.writeWithExpiry(job, exec, x)
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	job.requeuedAt = e.m.sweeps[job.id].GetEditedAt() // so that executions from after the edit do not overtake it
	defer func() { job.requeuedAt = never }()
	return e.assignOrQueue(job, exec, x)
}

// fillSlots gives the slots that the entry has freed first to attempts on standby, and then to queued executions. Those
// that are left may go on standby.
func (e *entry) fillSlots() error {
	for {
		if err := e.fillVacancies(); err != nil {
			return err
		}
		if err := e.startQueued(); err != nil {
			return err
		}
		switch {
		case len(e.vacancies) > 0: // a start has terminated another execution
		case len(e.requests) == 0:
			return nil
		default:
			if err := e.assignStandbys(); err != nil {
				return err
			}
		}
	}
}

// startQueued starts all queued executions that can start, as the last step of a log entry. It loops,
// because one step can unblock another: an execution that misses its deadline frees a slot, for example.
func (e *entry) startQueued() error {
	for {
		queueChangesBefore := e.queueChanges // an execution that leaves the queue for a node makes way for the next
		changedBefore := e.changedExecutions
		if err := e.advanceJobQueues(); err != nil {
			return err
		}
		if err := e.openCalls(); err != nil {
			return err
		}
		if err := e.advanceUrgentQueues(anyKey); err != nil {
			return err
		}
		if err := e.advanceKeyQueues(); err != nil {
			return err
		}
		e.checkQueuesAgain = false
		settled := e.changedExecutions == changedBefore && e.queueChanges == queueChangesBefore && len(e.callQueues) == 0
		if err := e.assignQueuedExecutions(settled); err != nil {
			return err
		}
		allChecked := len(e.m.keysToRecheck) == 0 && len(e.m.jobsToRecheck) == 0 && len(e.callQueues) == 0 && e.queueChanges == queueChangesBefore
		if (allChecked && !e.checkQueuesAgain) || e.hasLeftWork() {
			return nil
		}
	}
}

// assignQueuedExecutions gives free capacity on nodes to queued executions, in the order of waiting time and
// priority. If the entry reaches its limit, the next entry does the rest. settled says that no further execution is on
// its way to these queues.
func (e *entry) assignQueuedExecutions(settled bool) error {
	if len(e.m.waitingForNode) == 0 {
		return nil
	}
	queues, err := e.checkedQueues()
	if err != nil {
		return err
	}
	return e.assignFromQueues(queues, settled)
}

// assignFromQueues is assignQueuedExecutions for some of the queues. complete says that no execution outside them may start.
func (e *entry) assignFromQueues(queues []string, complete bool) error {
	heads, err := e.firstInQueues(queues)
	if err != nil {
		return err
	}
	e.growEventBuffer(len(heads))
	e.eff.Assigned = slices.Grow(e.eff.Assigned, len(heads))
	alone := complete && e.isAlone(heads)
	for _, w := range heads {
		if e.atWorkLimit() {
			e.continueInNextEntry()
			return nil
		}
		if room, err := e.roomForQueue(queueOf(w)); err != nil {
			return err
		} else if room == 0 {
			continue // earlier ones have filled the nodes that can run it
		}
		postponed, err := e.tryOrPostponeIfTooBig(w, func() error { return e.assignQueued(w, alone) })
		if err != nil {
			return err
		}
		if postponed { // its capacity is still free for another execution
			e.continueInNextEntry()
		}
	}
	return nil
}

// firstInQueues lists the executions that wait for a node and may start now: of each queue, as many as
// suitable nodes have free capacity for. They come in the order of their turns.
func (e *entry) firstInQueues(queues []string) ([]store.WaitingEntry, error) {
	var out []store.WaitingEntry
	for _, queue := range queues {
		free, err := e.roomForQueue(queue)
		if err != nil {
			return nil, err
		}
		if free == 0 {
			continue
		}
		head, err := e.queueHead(queue, min(free, int64(e.m.waitingForNode[queue]), workMax+1)) // one beyond the limit shows that work is left
		if err != nil {
			return nil, err
		}
		out = append(out, head...)
	}
	return e.orderOfTurns(out)
}

// assignQueued removes an execution from the queue in which it waited for free capacity, and gives it to a node,
// unless there is an obstacle. There are four more exceptions:
//
//   - An edit of the job changed which nodes can run it: it moves to the queue for those.
//   - Its job is at its limit on the free nodes: it moves to the job's own queue.
//   - It has waited without a slot, in that queue or because no node could run it: it needs one first.
//   - Attempts of other jobs have used up its rate: it goes back to its concurrency key.
//
// alone says that no other execution could have had the node.
func (e *entry) assignQueued(w store.WaitingEntry, alone bool) error {
	job, x, err := e.loadQueued(w, waitsForNode)
	if err != nil {
		return err
	}
	o := e.obstacleTo(job, x, noObstacle)
	switch {
	case o == heldByPause && !e.mayChangeQueue(job.id):
		return nil
	case o != noObstacle:
		err = e.stopAt(o, job, w.Exec, x)
	case nodeNeedsChanged(job.definition(), x), e.awaitsSweep(job, x):
		err = e.requeue(job, w.Exec, x)
	case e.hasLimit(job) && !e.hasFreeNode(e.queuedNodeNeeds(job, x)):
		if !e.tryChangeQueue(job.id) {
			return nil
		}
		err = e.moveToOwnQueue(job, w.Exec, x)
	case e.lacksSlot(job, x):
		if !e.hasLimit(job) && !e.tryChangeQueue(job.id) { // a limit itself bounds how many go to the key
			return nil
		}
		err = e.takeSlotAndAssign(job, w.Exec, x)
	default:
		if alone && isGrouped(x) {
			job.lone = &loneGroup{groupOf(job, x), encodeNodeNeeds(job.definition(), x)}
		}
		err = e.assignIfRateAllows(job, w.Exec, x, e.queuedNodeNeeds(job, x))
	}
	if err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return e.saveAndReleaseJob(job)
}

// loadQueued reads the job and the execution that an entry of a queue names.
func (e *entry) loadQueued(w store.WaitingEntry, state store.Wait) (job *jobState, x *store.Execution, err error) {
	if job, err = e.loadJob(w.Job); err != nil {
		return nil, nil, err
	}
	x, err = e.loadWaiting(w.Job, w.Exec, state)
	return job, x, err
}

// queuedNodeNeeds returns what an execution that waits for a node asks of it, such as a handler. The name
// of its queue encodes that.
func (e *entry) queuedNodeNeeds(job *jobState, x *store.Execution) nodeNeeds {
	return e.within(job, parseNodeNeeds(unhashedQueueName(x)))
}

// nodeNeedsChanged reports whether def asks for another kind of node than the one that x is queued for.
// The name of a queue encodes what its executions need of a node, such as "handler:mail".
func nodeNeedsChanged(def *store.Definition, x *store.Execution) bool {
	return encodeNodeNeeds(def, x) != withoutDemand(unhashedQueueName(x), demandJob)
}
