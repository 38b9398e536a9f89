package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// A step whose records do not fit into the store is undone. The store takes back its writes, and the
// entry's journal takes back what the step has changed in memory. So an undo costs as much as the step,
// however large the state is.
//
// Every change to Machine.derived must therefore go through a function of this file. Only additions to
// the sets of queues to check need not, because a needless look at a queue changes nothing.

// savepoint holds an entry as it was before one of its steps.
type savepoint struct {
	entry entry
	eff   command.Effects
	mark  store.Mark
}

func (e *entry) savepoint() savepoint { return savepoint{*e, *e.eff, e.tx.Mark()} }

// undo sets the transaction, the memory, the entry and its effects back to a savepoint.
func (e *entry) undo(to savepoint) {
	e.tx.Undo(to.mark)
	for _, revert := range slices.Backward(e.journal[len(to.entry.journal):]) {
		revert()
	}
	*e, *e.eff = to.entry, to.eff
	// These caches are read again.
	e.fronts = nil
	e.attemptsOnNodes = nil
	e.kindCache = tally.KindCache{}
	if !e.follows(undoRechecksNoQueue) {
		e.m.recheckAllQueues()
	}
}

// recheckAllQueues has startQueued look at every key and job that has a queue, as an undo does in formats 1 to 4. That
// can change the order in which executions start, so all nodes must do it alike.
func (d *derived) recheckAllQueues() {
	clear(d.keysToRecheck)
	clear(d.jobsToRecheck)
	for key := range d.queuesAtKey {
		d.keysToRecheck[key] = true
	}
	for queue := range d.waitingInJobQueue {
		d.jobsToRecheck[jobOfQueue(queue)] = true
	}
}

// onUndo notes how to take back a change in memory.
func (e *entry) onUndo(revert func()) { e.journal = append(e.journal, revert) }

// setValue sets a variable in memory, so that an undo takes it back.
func setValue[V any](e *entry, at *V, v V) {
	old := *at
	e.onUndo(func() { *at = old })
	*at = v
}

// setKey sets an element of a map in memory, so that an undo takes it back.
func setKey[K comparable, V any](e *entry, m map[K]V, key K, v V) {
	if old, had := m[key]; had {
		e.onUndo(func() { m[key] = old })
	} else {
		e.onUndo(func() { delete(m, key) })
	}
	m[key] = v
}

// deleteKey deletes an element of a map in memory, so that an undo takes it back.
func deleteKey[K comparable, V any](e *entry, m map[K]V, key K) {
	if old, had := m[key]; had {
		e.onUndo(func() { m[key] = old })
		delete(m, key)
	}
}

// addToCount changes the count of a key in memory, so that an undo takes it back. It returns the new
// count, and deletes the key at 0.
func addToCount[K comparable](e *entry, counts map[K]int, key K, change int) int {
	n := counts[key] + change
	if n == 0 {
		deleteKey(e, counts, key)
	} else {
		setKey(e, counts, key, n)
	}
	return n
}
