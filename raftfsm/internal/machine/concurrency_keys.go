package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A concurrency key stands for a number of slots that jobs share in the cluster. An
// execution takes a slot before it gets a node, and keeps it until it ends, also while it
// waits for a retry. Without a free slot it waits in the queue of the key, which is ordered
// by rank. Each job has its own limit for the slots that may be taken.
//
// A key can have a rate, too (rate_limits.go). An execution that has a slot, and only waits until
// its next attempt may start, is in a second queue of the key. So it never waits behind one that
// waits for its slot.

// gate says whether an execution can pass its concurrency key: an attempt can start if a slot of
// the key is free, or the execution has one, and if the key's rate allows another start. Otherwise
// it says what is missing.
type gate int

const (
	gateOpen gate = iota
	gateNoSlot
	gateNoRate
)

// takeSlotOrQueue takes a slot of the job's concurrency key for an execution, and checks the key's
// rate. If either is not available, it queues the execution at the key. passed reports whether the
// execution can get a node now. Without a key it always can.
func (e *entry) takeSlotOrQueue(job *jobState, exec string, x *store.Execution) (passed bool, err error) {
	def := job.live.Definition
	key := def.ConcurrencyKey
	if x.Slot != key { // it may hold a slot of the key that the job had before an edit
		if err := e.releaseSlot(x); err != nil {
			return false, err
		}
	}
	needsNothingMore := x.Slot == key && !hasRate(def)
	if key == "" || needsNothingMore {
		return true, nil
	}
	if !e.m.hasWaiters(key) { // it must not overtake others
		if g, err := e.tryTakeSlot(job, x); g == gateOpen || err != nil {
			return err == nil, err
		}
	}
	return false, e.waitForKey(job, exec, x)
}

// waitForKey queues an execution at its job's concurrency key. One that has a slot already waits
// only for the key's rate, in a queue of its own.
func (e *entry) waitForKey(job *jobState, exec string, x *store.Execution) error {
	key := job.live.Definition.ConcurrencyKey
	queue, counts := keyQueue(key), e.m.waitingForKey
	if x.Slot == key {
		queue, counts = rateQueue(key), e.m.waitingForRate
	}
	counts[key]++
	if err := e.recheckKey(key); err != nil { // it may be the first in the queue, and have a higher limit
		return err
	}
	return e.enqueue(job, exec, x, queue, store.Wait_WAIT_KEY)
}

// hasWaiters reports whether executions wait at a concurrency key.
func (d *derived) hasWaiters(key string) bool { return d.waitingForKey[key]+d.waitingForRate[key] > 0 }

// tryTakeSlot checks whether the job's concurrency key lets an execution start: it needs a slot, and
// the key's rate must allow another attempt. If so, tryTakeSlot takes the slot, unless the execution
// has one. Otherwise it returns what is missing.
func (e *entry) tryTakeSlot(job *jobState, x *store.Execution) (gate, error) {
	def := job.live.Definition
	p, err := e.loadKeyRecord(def.ConcurrencyKey) // the key's taken slots and recent starts
	if err != nil {
		return gateNoSlot, err
	}
	limited := def.ConcurrencyLimit > 0 || !hasRate(def) // with a rate, 0 means any number of slots
	if x.Slot == "" && limited && p.Taken >= uint64(def.ConcurrencyLimit) {
		return gateNoSlot, nil
	}
	if !e.rateAllowsStart(def, x, p) {
		return gateNoRate, nil
	}
	if x.Slot != "" { // it has a slot already, for example from an earlier attempt
		return gateOpen, nil
	}
	x.Slot = def.ConcurrencyKey
	p.Taken++
	return gateOpen, e.tx.PutPlaces(x.Slot, p)
}

// releaseSlot returns the slot of a concurrency key that an execution has taken, if it has one. The
// next execution in the key's queue can then take it.
func (e *entry) releaseSlot(x *store.Execution) error {
	key := x.Slot
	if key == "" {
		return nil
	}
	x.Slot = ""
	keyRecord, err := e.tx.Places(key) // the key's taken slots and recent starts
	if err != nil {
		return err
	}
	if keyRecord.GetTaken() == 0 {
		return fmt.Errorf("concurrency key %q has a holder and no slot taken", key)
	}
	keyRecord.Taken--
	e.markForRecheck(key, keyRecord)
	return e.saveKeyRecord(key, keyRecord)
}

// markForRecheck notes that executions which wait at a concurrency key may be able to start now.
// startQueued looks at them at the end of the log entry. The caller saves keyRecord.
func (e *entry) markForRecheck(key string, keyRecord *store.Places) {
	keyRecord.RateExceeded = false // the rate has to be checked again, too
	if e.m.hasWaiters(key) {
		e.m.recheckKeys[key] = true
	}
}

// recheckKey has the executions that wait at a concurrency key tried again at the end of this log entry,
// because they may be able to start now. If the key is marked as out of rate (Blocked), it clears that
// mark, which would prevent the try.
func (e *entry) recheckKey(key string) error {
	if !e.m.hasWaiters(key) {
		return nil
	}
	keyRecord, err := e.loadKeyRecord(key)
	if err != nil {
		return err
	}
	wasBlocked := keyRecord.RateExceeded // markForRecheck clears it
	e.markForRecheck(key, keyRecord)
	if !wasBlocked {
		return nil // the record is unchanged
	}
	return e.tx.PutPlaces(key, keyRecord)
}

// fillSlots gives free slots of concurrency keys to the executions that wait for them, in queue order. If
// the log entry reaches its limit, the next one does the rest.
//
// It looks only at keys for which something has changed (recheckKeys). That set is not stored, so a
// restarted node looks at all keys. It still gets the same result as the other nodes: at an unchanged
// key, the stored state allows no start, whatever the time is.
func (e *entry) fillSlots() error {
	for _, key := range slices.Sorted(maps.Keys(e.m.recheckKeys)) {
		for moved := true; moved; {
			if e.atLimit() {
				e.eff.More = true
				return nil
			}
			var err error
			if moved, err = e.startFirstAtKey(key); err != nil {
				return err
			}
		}
		delete(e.m.recheckKeys, key)
	}
	return nil
}

// startFirstAtKey lets one execution start that waits at a concurrency key, if slots and rate allow it.
// A key has two queues, for slots and for the rate, and it tries the first of each. moved reports
// whether an execution has left its queue.
func (e *entry) startFirstAtKey(key string) (moved bool, err error) {
	keyRecord, err := e.tx.Places(key)             // the key's taken slots and recent starts
	if err != nil || keyRecord.GetRateExceeded() { // blocked: the rate is used up until a CheckRate command comes
		return false, err
	}
	heads, err := e.firstAtKey(key)
	if err != nil {
		return false, err
	}
	for _, head := range heads {
		var outcome gate
		postponed, err := e.tryOrPostpone(head, func() (err error) {
			outcome, err = e.startQueuedAtKey(key, head)
			return err
		})
		if err != nil || postponed || outcome == gateOpen { // gateOpen: it has left the queue
			return err == nil, err
		}
		if outcome == gateNoRate { // the other one may not go first, or it would use up the rate each time
			return false, nil
		}
	}
	return false, nil
}

// firstAtKey returns the first execution in each of the two queues of a concurrency key: for a slot,
// and for the rate limit. The one whose turn is earlier comes first.
func (e *entry) firstAtKey(key string) ([]store.WaitingEntry, error) {
	forSlot, err := e.queueHead(keyQueue(key), 1)
	if err != nil {
		return nil, err
	}
	forRate, err := e.queueHead(rateQueue(key), 1)
	if len(forRate) > 0 && len(forSlot) > 0 && forRate[0].Before(forSlot[0]) {
		return append(forRate, forSlot...), err
	}
	return append(forSlot, forRate...), err
}

// startQueuedAtKey reads the first execution in a queue of a concurrency key, and starts it if slots and
// rate allow that. Otherwise it returns what is missing.
func (e *entry) startQueuedAtKey(key string, head store.WaitingEntry) (gate, error) {
	job, err := e.loadJob(head.Job)
	if err != nil {
		return gateNoSlot, err
	}
	x, err := e.tx.Execution(head.Job, head.Exec)
	if err != nil {
		return gateNoSlot, err
	}
	if x == nil || x.Wait != store.Wait_WAIT_KEY {
		return gateNoSlot, fmt.Errorf("execution %s:%s does not wait for %q", head.Job, head.Exec, key)
	}
	if outcome, err := e.giveSlot(job, head.Exec, x); err != nil || outcome != gateOpen {
		return outcome, err
	}
	e.countWork(x)
	return gateOpen, e.saveJob(job)
}

// giveSlot gives a slot and then a node to the first execution that waits at a concurrency key. It
// returns gateOpen if the execution has left the queue, perhaps by ending, or else what is missing.
//
// Without a slot or rate, the execution stays queued even after its start deadline, until the planner has
// it ended. A restarted node makes extra calls here, so ending it here would make the nodes' states
// differ.
func (e *entry) giveSlot(job *jobState, exec string, x *store.Execution) (gate, error) {
	if job.deletedSince(x) {
		return gateOpen, e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	}
	outcome, err := e.tryTakeSlot(job, x)
	if outcome == gateNoRate && err == nil {
		err = e.blockUntilAllowed(job.live.Definition, x)
	}
	if err != nil || outcome != gateOpen {
		return outcome, err
	}
	if e.pastStartDeadline(x) {
		return gateOpen, e.endExecution(job, exec, x, store.Status_STATUS_MISSED, store.Reason_REASON_DEADLINE)
	}
	if err := e.dequeue(job, exec, x); err != nil {
		return gateOpen, err
	}
	return gateOpen, e.findNodeOrQueue(job, exec, x)
}
