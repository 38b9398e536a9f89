package store

import (
	"bytes"

	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// Under load, tens of thousands of executions are unfinished at each flush, and the next flush would
// delete or rewrite all their records. So a large flush defers these records: it writes them to
// the redo file only, and they stay in memory as the lowest layer. Most never reach Badger.

// A flush defers at most this much, and writes the rest.
const (
	maxDeferredBytes   = 16 << 20
	maxDeferredChanges = memory.FlushChanges
)

// flushPlan says what one flush writes. A flush that a full disk interrupts continues with the same
// plan. Otherwise it could defer a record that Badger already has, and later drop its deletion.
type flushPlan struct {
	merged    *memory.Layer   // what the last flush deferred, and all commits since
	toBadger  []memory.Change // the part of merged that goes to Badger
	deferred  *memory.Layer   // the rest, nil if there is none
	needsRedo bool            // one Badger transaction does not write all of merged
	redoReady bool            // its redo file is written, and the marker names it
}

// newPlan merges pending commits, and decides which of their changes go to Badger: all, unless the flush
// may keep short-lived records in memory.
func (f *flushRun) newPlan(commits []*memory.Layer) *flushPlan {
	merged := memory.Merge(commits)
	large := f.isLarge(merged)
	p := &flushPlan{merged: merged, toBadger: merged.Changes, needsRedo: large || f.store.opts.Temporary}
	if f.mayDefer(large) {
		p.deferShortLived(f.gen.pending.Deferred(), shortLivedIn(merged, f.gen.pending.KeepsQueues))
	}
	return p
}

// mayDefer reports whether a flush may keep records out of Badger, in the hope that the next commits
// delete them. That needs a redo file, so only a large flush does it, which writes one anyway.
func (f *flushRun) mayDefer(large bool) bool {
	if f.urgency == flushAtClose || f.store.timeUntilIdle() <= 0 {
		return false // no further commits are expected
	}
	return large || f.store.opts.HoldBackAlways // an option for tests
}

// isLarge reports whether a layer exceeds what one Badger transaction takes.
func (f *flushRun) isLarge(l *memory.Layer) bool {
	size := l.Size
	if f.store.usesValueFiles(l.Applied) {
		for _, c := range l.Changes {
			if c.IsLarge() {
				size -= len(c.Value) - valuefile.PointerSize
			}
		}
	}
	return !f.store.opts.fitsOneTransaction(len(l.Changes), size)
}

// deferShortLived takes the records that will probably be deleted or rewritten soon out of what the flush
// writes to Badger. They stay in memory, and a redo file makes them durable.
func (p *flushPlan) deferShortLived(deferredByLastFlush *memory.Layer, isShortLived func(memory.Change) bool) {
	all := p.merged.Changes
	isDeferred, count := chooseDeferred(p.merged, deferredByLastFlush, isShortLived)
	if count == 0 {
		return
	}
	deferred := make([]memory.Change, 0, count)
	toBadger := make([]memory.Change, 0, len(all)-count)
	for i, c := range all {
		if isDeferred[i] {
			deferred = append(deferred, c)
		} else {
			toBadger = append(toBadger, c)
		}
	}
	p.toBadger = toBadger
	p.deferred = memory.NewLayer(deferred, p.merged.Applied)
	p.needsRedo = true
}

// chooseDeferred marks the changes that a flush keeps out of Badger, up to a limit: the short-lived
// records that were created since the last flush. Most are rewritten or deleted before the
// next one, so writing them now would be wasted work.
func chooseDeferred(l, deferredByLastFlush *memory.Layer, isShortLived func(memory.Change) bool) (isDeferred []bool, count int) {
	const anyPrefix = ""
	deferredBefore := deferredByLastFlush.Finder(anyPrefix)
	isDeferred = make([]bool, len(l.Changes))
	size := 0
	for i, c := range l.Changes {
		fits := size+c.Size() <= maxDeferredBytes && count < maxDeferredChanges
		inBadger := c.Existed
		if fits && !inBadger && isShortLived(c) && deferredBefore.Value(c.Key) == nil {
			isDeferred[i] = true
			count++
			size += c.Size()
		}
	}
	return isDeferred, count
}

// shortLivedIn returns a function that reports whether a change of a layer belongs to an active execution, or has
// the answers to commands. With queues, the items in a line count as active. Call it in ascending order of keys. A wrong answer
// costs only time.
func shortLivedIn(l *memory.Layer, queues bool) func(memory.Change) bool {
	// An execution is active if active/ lists it, or if it has a lock. A finder only moves forward, so each kind
	// of record needs its own.
	activeForExecutions := l.Finder(prefixActive)
	activeForPayloads := l.Finder(prefixActive)
	executions := l.Finder(prefixExecutions)
	endsSoon := func(execution []byte) bool {
		x := indexedExecutionOf(nil, execution)
		return x.set == setLocks || (queues && x.wait == Wait_WAIT_TURN)
	}
	return func(c memory.Change) bool {
		kind := segmentOf(c.Key)
		switch string(kind) {
		case prefixActive, prefixWaiting, prefixGroups, prefixLocks, prefixResults:
			return true
		case prefixMembers:
			_, inJob, _ := bytes.Cut(c.Key, []byte{0})
			return bytes.HasPrefix(inJob, []byte{byte(ActiveList)}) || (queues && bytes.HasPrefix(inJob, []byte{byte(LineList)}))
		case prefixExecutions:
			return activeForExecutions.Value(c.Key[len(kind):]) != nil || endsSoon(c.Value)
		case prefixPayloads:
			return activeForPayloads.Value(c.Key[len(kind):]) != nil || endsSoon(executions.Value(c.Key[len(kind):]))
		}
		return false
	}
}
