package machine

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// agingStep is how long an execution waits before it ranks like one of the next higher
// priority. The rank is fixed when it is queued, so no execution starves.
const agingStep = minute

// assignOrQueue gives a ready execution to a node, or queues it. It first needs a slot of its job's
// concurrency key, then a node with free capacity.
func (e *entry) assignOrQueue(job *jobState, exec string, x *store.Execution) error {
	if passed, err := e.takeSlotOrQueue(job, exec, x); err != nil || !passed {
		return err
	}
	return e.findNodeOrQueue(job, exec, x)
}

// findNodeOrQueue gives an execution to a node with free capacity. If there is none, or if others are
// queued already, the execution is queued, too. Each queue is for executions that ask the same of a
// node, such as a handler or labels.
func (e *entry) findNodeOrQueue(job *jobState, exec string, x *store.Execution) error {
	needs := encodeNodeNeeds(job.live.Definition, x)
	queue := store.QueueName(needs, job.id, exec)
	if e.m.waiting[queue] == 0 {
		if node := e.chooseNode(parseNodeNeeds(needs), job.preferredNode()); node != "" {
			return e.assign(job, exec, x, node)
		}
	}
	if err := e.reserveStart(job, x); err != nil { // while it waits, it counts against the job's rate limit
		return err
	}
	e.m.waiting[queue]++
	if queue != needs { // the text is too long for a name, so the name is its hash
		e.m.hashedQueues[queue] = needs
	}
	e.m.queued++
	return e.enqueue(job, exec, x, needs, store.Wait_WAIT_ROOM)
}

// preferredNode returns the node where a sticky job ran last, and "" for other jobs.
func (job *jobState) preferredNode() string {
	if job.live.Definition.Sticky {
		return job.state.LastNode
	}
	return ""
}

// enqueue adds an execution to a queue, in which it waits for a node or a concurrency key. The queue is
// sorted by rank: the time from which the execution could start, made earlier by its priority. Before
// the first attempt, the start deadline of the job applies.
func (e *entry) enqueue(job *jobState, exec string, x *store.Execution, queue string, wait store.Wait) error {
	x.Wait, x.Class = wait, queue
	x.Rank = max(x.ReadyAt, e.now) - int64(x.Priority)*agingStep
	x.Node, x.Incarnation, x.DeadlineAt = "", 0, 0
	if x.Attempts == 0 && job.live.Definition.StartDeadline > 0 {
		x.DeadlineAt = x.ReadyAt + job.live.Definition.StartDeadline
		if err := e.watchDeadline(job, exec, x); err != nil {
			return err
		}
	}
	w := waitingEntry(job.id, exec, x)
	e.m.searchStarts.include(w)               // the next search of the queue must not begin after it
	if err := e.tx.NoWaiting(w); err != nil { // the entry is new, which saves the store a lookup
		return err
	}
	if err := e.tx.PutWaiting(w); err != nil {
		return err
	}
	if err := e.putActive(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// waitingEntry is an execution's entry in the queue that it waits in.
func waitingEntry(job, exec string, x *store.Execution) store.WaitingEntry {
	return store.WaitingEntry{Class: store.QueueName(x.Class, job, exec), Rank: x.Rank, Job: job, Exec: exec}
}

// assign gives the next attempt of an execution to a node, with a new fencing token. If the job's
// executions must not overlap, the execution also takes the job's lock. If another one still has
// that, which happens only after an edit, the execution is buffered instead.
func (e *entry) assign(job *jobState, exec string, x *store.Execution, node string) error {
	exclusive := overlapOf(job.live.Definition, x) != store.Overlap_OVERLAP_ALLOW_ALL
	if exclusive {
		if held, err := e.tx.Lock(lockOf(job.id, x)); err != nil {
			return err
		} else if held != nil && held.Execution != exec {
			return e.moveToBuffer(job, exec, x)
		}
	}
	sess := e.m.sessions[node]
	sess.load++
	if err := e.unwatchDeadline(job, exec, x); err != nil { // its start deadline no longer applies
		return err
	}
	x.DeadlineAt = 0
	x.Wait, x.Node, x.Incarnation, x.Token = store.Wait_WAIT_ASSIGNED, node, sess.Incarnation, e.nextToken()
	x.Class, x.Rank = "", 0 // it is in no queue any more
	x.Version = job.live.Version
	if err := e.setPreviousSuccess(job, exec, x); err != nil { // the handler may ask for it
		return err
	}
	x.Attempts++
	if job.live.Definition.Sticky { // the job prefers the node that ran it last
		job.state.LastNode = node
	}
	if exclusive {
		lock := &store.Lock{Execution: exec, Node: node, Incarnation: sess.Incarnation, Token: x.Token}
		if err := e.tx.PutLock(lockOf(job.id, x), lock); err != nil {
			return err
		}
	}
	if err := e.countStartForRate(job, x); err != nil {
		return err
	}
	payload, err := e.payloadOf(job, exec, x)
	if err != nil {
		return err
	}
	e.eff.Assigned = append(e.eff.Assigned, command.Assignment{Job: job.id, Exec: exec, Execution: x, Record: job.live, Payload: payload})
	e.report(command.ExecutionAssigned, job.id, exec, x)
	if err := e.putActive(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// moveToBuffer makes an active execution a buffered one, which waits for the others of its job. A
// buffered execution neither counts as active nor holds a slot of a concurrency key.
func (e *entry) moveToBuffer(job *jobState, exec string, x *store.Execution) error {
	job.state.Active--
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	return e.buffer(job, exec, x)
}

// payloadOf returns the payload of an execution: its own, or else that of its job.
func (e *entry) payloadOf(job *jobState, exec string, x *store.Execution) ([]byte, error) {
	if !x.HasPayload {
		return job.live.Definition.Payload, nil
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

// releaseAttempt notes that a node does not hold an attempt any more. The node's capacity is free
// again, and so is the lock that keeps the job's executions from overlapping.
func (e *entry) releaseAttempt(job *jobState, exec string, x *store.Execution) error {
	if sess := e.m.sessions[x.Node]; sess != nil && sess.Incarnation == x.Incarnation { // a node that has restarted no longer counts it
		sess.load--
	}
	x.Wait = store.Wait_WAIT_NONE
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
	// w.Class is the queue's name: the text x.Class, which says what x waits for, or a hash of it.
	e.countDequeued(x.Wait, w.Class)
	if namedByHash := w.Class != x.Class; namedByHash {
		x.Class = "" // too long for a queue name, so it would also waste space in the ledger
	}
	return e.tx.DeleteWaiting(w)
}

// requeue moves a queued execution to the queue that its edited job calls for.
func (e *entry) requeue(job *jobState, exec string, x *store.Execution) error {
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.assignOrQueue(job, exec, x)
}

// countDequeued updates the counts in memory after an execution has left a queue, and forgets a queue
// that is empty. wait says whether it waited at a concurrency key or for a node.
func (e *entry) countDequeued(wait store.Wait, queue string) {
	if wait == store.Wait_WAIT_KEY {
		counts, key := e.m.waitingForKey, strings.TrimPrefix(queue, keyQueuePrefix)
		if strings.HasPrefix(queue, rateQueuePrefix) {
			counts, key = e.m.waitingForRate, strings.TrimPrefix(queue, rateQueuePrefix)
		}
		e.m.recheckKeys[key] = true // another one may be the first now
		if counts[key]--; counts[key] == 0 {
			delete(counts, key)
			delete(e.m.searchStarts, queue)
		}
		return
	}
	e.m.queued--
	if e.m.waiting[queue]--; e.m.waiting[queue] == 0 {
		delete(e.m.waiting, queue)
		delete(e.m.searchStarts, queue)
		delete(e.m.hashedQueues, queue)
	}
}

// startQueued is the last step of an entry. It starts executions whose turn has come, and gives slots
// and capacity that have become free to queued ones, until no step frees anything for the others.
func (e *entry) startQueued() error {
	for {
		if err := e.advanceJobQueues(); err != nil {
			return err
		}
		if err := e.fillSlots(); err != nil {
			return err
		}
		if err := e.fillCapacity(); err != nil {
			return err
		}
		nothingFreed := len(e.m.recheckKeys) == 0 && len(e.m.recheckJobs) == 0
		if nothingFreed || e.eff.More { // with More, the next log entry continues
			return nil
		}
	}
}

// fillCapacity gives free capacity on nodes to queued executions, in the order of waiting time and
// priority. If the entry reaches its limit, the next entry does the rest.
func (e *entry) fillCapacity() error {
	if e.m.queued == 0 {
		return nil
	}
	heads, err := e.firstInQueues()
	if err != nil {
		return err
	}
	e.preallocateChanges(len(heads))
	e.eff.Assigned = slices.Grow(e.eff.Assigned, len(heads))
	for _, w := range heads {
		if e.atLimit() {
			e.eff.More = true
			return nil
		}
		if e.chooseNode(e.m.nodeNeedsOfQueue(w.Class), "") == "" {
			continue // earlier ones have filled the nodes that can run it
		}
		postponed, err := e.tryOrPostpone(w, func() error { return e.assignQueued(w) })
		if err != nil {
			return err
		}
		if postponed { // its record grew too large; the next log entry uses the capacity for another
			e.eff.More = true
		}
	}
	return nil
}

// firstInQueues lists the executions that wait for a node and may start now: of each queue, as many as
// suitable nodes have free capacity for. They are sorted by Rank, which combines waiting time and
// priority.
func (e *entry) firstInQueues() ([]store.WaitingEntry, error) {
	var out []store.WaitingEntry
	for _, queue := range slices.Sorted(maps.Keys(e.m.waiting)) {
		free := e.freeCapacity(e.m.nodeNeedsOfQueue(queue))
		if free == 0 {
			continue
		}
		head, err := e.queueHead(queue, min(free, workMax+1)) // one beyond the limit shows that work is left
		if err != nil {
			return nil, err
		}
		out = append(out, head...)
	}
	sort.SliceStable(out, func(i, j int) bool { return out[i].Rank < out[j].Rank })
	return out, nil
}

// assignQueued removes an execution from the queue in which it waited for free capacity, and gives
// it to a node. There are three exceptions:
//
//   - Its job was deleted, or its start deadline has passed: the execution ends.
//   - An edit of the job changed which nodes can run it: it moves to the queue for those.
//   - Attempts of other jobs have used up its rate: it goes back to its concurrency key.
func (e *entry) assignQueued(w store.WaitingEntry) error {
	job, err := e.loadJob(w.Job)
	if err != nil {
		return err
	}
	x, err := e.tx.Execution(w.Job, w.Exec)
	if err != nil {
		return err
	}
	if x == nil || x.Wait != store.Wait_WAIT_ROOM {
		return fmt.Errorf("queued execution %s:%s does not wait", w.Job, w.Exec)
	}
	needsWhenQueued := x.Class
	switch {
	case job.deletedSince(x):
		err = e.endExecution(job, w.Exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case e.pastStartDeadline(x):
		err = e.endExecution(job, w.Exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	case encodeNodeNeeds(job.live.Definition, x) != needsWhenQueued:
		err = e.requeue(job, w.Exec, x)
	default:
		err = e.assignIfRateAllows(job, w.Exec, x, parseNodeNeeds(needsWhenQueued))
	}
	if err != nil {
		return err
	}
	e.countWork(x)
	return e.saveAndReleaseJob(job)
}

// searchStarts has, for each queue, a position before which there is no execution. Searches start there.
// Each execution that leaves a queue leaves a tombstone in the tables, and a search from the
// beginning would pass all of them.
//
// A front moves only to the first execution that a search has found. It cannot move when an
// execution leaves, because that may let in another one with any rank.
type searchStarts map[string]store.WaitingEntry

// include notes that an execution enters a queue. If it sorts before the position at which searches of
// that queue begin (the front), it becomes that position.
func (f searchStarts) include(w store.WaitingEntry) {
	if front, ok := f[w.Class]; !ok || w.Before(front) {
		f[w.Class] = w
	}
}

// queueHead lists up to limit executions from the beginning of a queue, in order. It remembers where
// the first one is (searchStarts), so that the next search need not pass deleted entries.
func (e *entry) queueHead(queue string, limit int64) (out []store.WaitingEntry, err error) {
	front, ok := e.m.searchStarts[queue]
	if !ok {
		return nil, nil // the queue is empty
	}
	err = e.tx.WaitingFrom(front, func(w store.WaitingEntry) (bool, error) {
		out = append(out, w)
		return int64(len(out)) < limit, nil
	})
	if len(out) > 0 {
		e.m.searchStarts[queue] = out[0]
	}
	return out, err
}
