package machine

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// A concurrency key stands for a number of slots that jobs share in the cluster. An
// execution takes a slot before it gets a node, and keeps it until it ends, also while it
// waits for a retry. Without a free slot it waits in the queue of the key, which is ordered
// by rank. Each job has its own limit for the slots that may be taken.
//
// A key can have a rate, too (rate_limits.go). An execution that has a slot, and only waits until
// its next attempt may start, is in a second queue of the key. So it never waits behind one that
// waits for its slot. Both queues have lanes (lanes.go).
//
// The set of keys to look at (keysToRecheck) is not stored, so a restarted node looks at all keys while
// the others do not. Looking at an unchanged key must therefore change nothing, whatever the time is.
// That is why a start deadline is checked here only once no limit blocks the execution.

// keyState is the stored record of a concurrency key: its taken slots and recent starts.
type keyState = store.Places

// keyOfSlot returns the concurrency key of which an execution has a slot, "" if it has none.
func keyOfSlot(x *store.Execution) string { return x.Slot }

// keyBlocker says what keeps an execution waiting at its concurrency key. It means nothing if it is
// returned with an error.
type keyBlocker int

const (
	notBlocked keyBlocker = iota
	blockedBySlots
	blockedByRate
	blockedByBudget // it would only move to another queue, and the log entry may make no more such changes
)

// takeSlotOrQueue reports whether an execution may start under its job's concurrency key, and queues it at
// the key if not. A key limits how many executions run at once (each takes a slot), and how often they
// start (the rate). A job without a key has neither limit.
func (e *entry) takeSlotOrQueue(job *jobState, exec string, x *store.Execution) (mayStart bool, err error) {
	def := job.definition()
	key := def.ConcurrencyKey
	if err := e.releaseOutdatedSlot(def, x); err != nil {
		return false, err
	}
	hasSlot := keyOfSlot(x) != "" // a retry keeps the slot of its first attempt
	if key == "" || (hasSlot && !hasRate(def)) {
		return true, nil
	}
	if !e.m.hasWaiters(key) { // it must not overtake others
		if blocker, err := e.checkRateAndTakeSlot(job, x); blocker == notBlocked || err != nil {
			return err == nil, err
		}
	}
	return false, e.waitAtKey(job, exec, x)
}

// releaseOutdatedSlot frees the slot of an execution if an edit has changed the key. An item with a group or Job.Parallel
// has no claim to its slot between attempts, so a lowered limit takes that, too.
func (e *entry) releaseOutdatedSlot(def *store.Definition, x *store.Execution) error {
	if keyOfSlot(x) != def.ConcurrencyKey {
		return e.releaseSlot(x)
	}
	if def.ConcurrencyLimit == 0 || !isGrouped(x) || !e.follows(loweredLimitTakesSlots) {
		return nil
	}
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	if err != nil || keyRecord.Taken <= uint64(def.ConcurrencyLimit) {
		return err
	}
	return e.releaseSlot(x)
}

// hasWaiters reports whether executions wait at a concurrency key.
func (d *derived) hasWaiters(key string) bool { return len(d.queuesAtKey[key]) > 0 }

// checkRateAndTakeSlot gives an execution a slot of its job's concurrency key, if one is free and the
// key's rate limit allows a start. Otherwise it returns which of the two blocks the execution.
func (e *entry) checkRateAndTakeSlot(job *jobState, x *store.Execution) (keyBlocker, error) {
	def := job.definition()
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	if err != nil {
		return 0, err
	}
	hasSlot := keyOfSlot(x) != "" // for example from an earlier attempt
	if !hasSlot && allSlotsTaken(def, keyRecord) {
		return blockedBySlots, nil
	}
	if !e.rateAllowsStart(def, x, keyRecord) {
		return blockedByRate, nil
	}
	if hasSlot {
		return notBlocked, nil
	}
	x.Slot = def.ConcurrencyKey
	keyRecord.Taken++
	return notBlocked, e.tx.putKeyState(def.ConcurrencyKey, keyRecord)
}

// allSlotsTaken reports whether a concurrency key has reached a job's ConcurrencyLimit. A valid job with
// a key has that limit, a rate limit, or both.
func allSlotsTaken(def *store.Definition, p *keyState) bool {
	if onlyRateLimited := hasRate(def) && def.ConcurrencyLimit <= 0; onlyRateLimited {
		return false
	}
	return p.Taken >= uint64(def.ConcurrencyLimit)
}

// releaseSlot returns the slot of a concurrency key that an execution has taken, if it has one. The
// next execution in the key's queue can then take it.
func (e *entry) releaseSlot(x *store.Execution) error {
	key := keyOfSlot(x)
	x.Slot = ""
	return e.releaseSlotOf(key)
}

// releaseSlotOf frees one slot of a concurrency key, unless key is empty.
func (e *entry) releaseSlotOf(key string) error {
	if key == "" {
		return nil
	}
	keyRecord, err := e.tx.keyState(key)
	if err != nil {
		return err
	}
	if keyRecord.GetTaken() == 0 {
		return fmt.Errorf("an execution has a slot of concurrency key %q, which counts none", key)
	}
	keyRecord.Taken--
	e.markForRecheck(key, keyRecord)
	return e.saveOrDropKeyState(key, keyRecord)
}

// markForRecheck notes that executions which wait at a concurrency key may be able to start now.
// startQueued looks at them at the end of the log entry. The caller saves keyRecord.
func (e *entry) markForRecheck(key string, keyRecord *keyState) {
	keyRecord.RateExceeded = false // the rate has to be checked again, too
	if e.m.hasWaiters(key) {
		e.m.keysToRecheck[key] = true
	}
}

// scheduleKeyRecheck has the executions that wait at a concurrency key tried again at the end of this
// log entry. A key with RateExceeded would be skipped then, so it clears that flag.
func (e *entry) scheduleKeyRecheck(key string) error {
	if !e.m.hasWaiters(key) {
		return nil
	}
	keyRecord, err := e.keyStateOrEmpty(key)
	if err != nil {
		return err
	}
	e.m.keysToRecheck[key] = true
	if !keyRecord.RateExceeded {
		return nil
	}
	keyRecord.RateExceeded = false
	return e.tx.putKeyState(key, keyRecord)
}

// advanceKeyQueues starts the executions that wait at concurrency keys where something has changed, such
// as a slot becoming free. If the log entry reaches its work limit, the next one does the rest.
func (e *entry) advanceKeyQueues() error {
	for _, key := range slices.Sorted(maps.Keys(e.m.keysToRecheck)) {
		for moved, n := true, 0; moved; n++ {
			if e.atWorkLimit() {
				e.continueInNextEntry()
				return nil
			}
			if e.hasHadItsShare(n) {
				e.revisitKey(key)
				e.continueInNextEntry()
				break
			}
			var err error
			if moved, err = e.advanceKeyQueue(key); err != nil {
				return err
			}
		}
		delete(e.m.keysToRecheck, key)
	}
	return nil
}

// advanceKeyQueue takes the next execution out of the queues of a concurrency key, if the key's limits allow that,
// and reports whether it has. An execution that has a slot already, such as a retry, may overtake an execution that
// finds no free slot. Nothing overtakes an execution that waits for the rate limit.
func (e *entry) advanceKeyQueue(key string) (moved bool, err error) {
	keyRecord, err := e.tx.keyState(key)
	if err != nil || keyRecord.GetRateExceeded() { // all wait for the key's rate timer
		return false, err
	}
	heads, err := e.firstAtKey(key)
	if err != nil {
		return false, err
	}
	noSlot := false
	for _, head := range heads {
		needsSlot := strings.HasPrefix(queueOf(head), keyQueuePrefix)
		if needsSlot && noSlot { // its job may have a higher limit, and would then take every slot that the first waits for
			continue
		}
		blocker, err := e.startOrPostponeAtKey(key, head)
		if err != nil || blocker == blockedByRate || blocker == blockedByBudget {
			return false, err
		}
		if blocker == notBlocked {
			return true, e.refillKey(key, head.Job)
		}
		noSlot = noSlot || needsSlot
	}
	return false, nil
}

// firstAtKey returns the first execution in each queue of a concurrency key, in the order of their turns.
func (e *entry) firstAtKey(key string) (heads []store.WaitingEntry, _ error) {
	for _, queue := range e.m.queuesAtKey[key] {
		head, err := e.queueHead(queue, 1)
		if err != nil {
			return nil, err
		}
		heads = append(heads, head...)
	}
	return e.orderOfTurnsAtKey(heads)
}

// startOrPostponeAtKey tries to start head, which is queued at a concurrency key, and returns the limit
// that keeps it queued, if any. If the start would make a record too large for the store, head leaves the
// queue to try again later.
func (e *entry) startOrPostponeAtKey(key string, head store.WaitingEntry) (blocker keyBlocker, err error) {
	postponed, err := e.tryOrPostponeIfTooBig(head, func() (err error) {
		blocker, err = e.startQueuedAtKey(key, head)
		return err
	})
	if postponed {
		return notBlocked, err
	}
	return blocker, err
}

// startQueuedAtKey lets head leave its queue at a concurrency key, if it gets a slot and the rate limit
// allows a start. Otherwise it returns which of the two keeps head queued.
func (e *entry) startQueuedAtKey(key string, head store.WaitingEntry) (blocker keyBlocker, err error) {
	job, x, err := e.loadQueued(head, waitsAtKey)
	if err != nil {
		return 0, err
	}
	if !e.mayChangeQueue(job.id) && (e.pauseHolds(job, x) || e.isStranded(job, x)) {
		e.revisitKey(key)
		return blockedByBudget, nil
	}
	if !job.deletedSince(x) { // that of a deleted job only ends, and needs no slot
		if e.awaitsSweep(job, x) {
			return blockedBySlots, nil
		}
		blocker, err = e.checkRateAndTakeSlot(job, x)
		if err != nil || blocker == blockedBySlots {
			return blocker, err
		}
		if blocker == blockedByRate {
			return blocker, e.scheduleRateRecheck(job.definition(), x)
		}
	}
	if err := e.leaveKeyQueue(job, head.Exec, x); err != nil {
		return 0, err
	}
	e.countWorkOf(job, x)
	return notBlocked, e.saveJob(job)
}

// leaveKeyQueue finds a node for an execution that its concurrency key lets pass, unless there is an
// obstacle.
func (e *entry) leaveKeyQueue(job *jobState, exec string, x *store.Execution) error {
	if o := e.obstacleTo(job, x, noObstacle); o != noObstacle {
		return e.stopAt(o, job, exec, x)
	}
	if e.hasLimit(job) && !e.someNodeHasRoom(e.within(job, parseNodeNeeds(encodeNodeNeeds(job.definition(), x)))) {
		return e.moveToOwnQueue(job, exec, x) // an edit or the loss of a node has taken its room, but not its turn
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	return e.findNodeOrQueue(job, exec, x)
}
