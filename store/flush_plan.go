package store

import (
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Under load, tens of thousands of executions are unfinished at each flush, and the next flush would
// delete or rewrite all their records. So a large flush holds these records back: it writes them to
// the redo file only, and they stay in memory as the lowest layer. Most never reach Badger.

// A flush holds back at most this much, and writes the rest.
const (
	maxHeldBackBytes   = 16 << 20
	maxHeldBackChanges = memory.FlushChanges
)

// flushPlan says what one flush writes. A flush that a full disk interrupts continues with the same
// plan. Otherwise it could hold back a record that Badger already has, and later drop its deletion.
type flushPlan struct {
	merged    *memory.Layer   // what the last flush held back, and all commits since
	toBadger  []memory.Change // the part of merged that goes to Badger
	heldBack  *memory.Layer   // the rest, nil if there is none
	needsRedo bool            // one Badger transaction does not write all of merged
	redoReady bool            // its redo file is written, and the marker names it
}

// planFlush decides which pending changes a flush writes to Badger. A large flush holds back the new
// records of unfinished executions, because most are soon deleted or rewritten. At Close and in an
// idle store, it writes everything.
func (s *Store) planFlush(g *generation, layers []*memory.Layer) *flushPlan {
	all := memory.Merge(layers)
	p := &flushPlan{merged: all, toBadger: all.Changes, needsRedo: isLarge(all)}
	closing, idle := g.flushUrgency == flushAtClose, s.sinceLastCommit() >= flushDelay
	if closing || idle {
		return p
	}
	if p.needsRedo || s.opts.holdBackAlways { // holding back needs a redo file, which a large flush writes anyway
		except := g.pending.HeldBack() // by the previous flush: no record is held back twice
		p.holdBackShortLived(except)
	}
	return p
}

// isLarge reports whether a layer exceeds what one Badger transaction takes.
func isLarge(l *memory.Layer) bool { return len(l.Changes) >= MaxCells || l.Size >= MaxBytes }

// holdBackShortLived saves writes to Badger: new records of unfinished executions are mostly deleted or
// rewritten before the next flush. It moves them from p.toBadger to p.heldBack, which stays in memory and in
// the redo file. except is what the previous flush held back. Those records are written now, because they
// have turned out to last.
func (p *flushPlan) holdBackShortLived(except *memory.Layer) {
	all := p.merged.Changes
	isHeld, count, size := make([]bool, len(all)), 0, 0
	isShortLived, heldBefore := shortLivedIn(p.merged), except.Finder("") // "": keys with any prefix
	for i, c := range all {
		fits := size+c.Size() <= maxHeldBackBytes && count < maxHeldBackChanges
		isNew := !c.Existed // Badger has no earlier value
		if fits && isNew && isShortLived(c.Key) && !heldBefore.HasValue(c.Key) {
			isHeld[i], count, size = true, count+1, size+c.Size()
		}
	}
	if count == 0 {
		return
	}
	held, write := make([]memory.Change, 0, count), make([]memory.Change, 0, len(all)-count)
	for i, c := range all {
		if isHeld[i] {
			held = append(held, c)
		} else {
			write = append(write, c)
		}
	}
	p.toBadger, p.heldBack, p.needsRedo = write, memory.NewLayer(held, p.merged.Applied), true
}

// shortLivedIn returns a function that reports whether a record of a layer belongs to an unfinished
// execution. Call it with keys in ascending order. A wrong answer costs only time.
func shortLivedIn(l *memory.Layer) func(key []byte) bool {
	// executions/X and payloads/X belong to an unfinished execution if active/X exists. A finder only
	// moves forward, so each of the two kinds needs its own pass over active/.
	activeForExecutions, activeForPayloads := l.Finder(prefixActive), l.Finder(prefixActive)
	return func(key []byte) bool {
		switch kind := segmentOf(key); string(kind) {
		case prefixActive, prefixWaiting:
			return true
		case prefixExecutions:
			return activeForExecutions.HasValue(key[len(kind):])
		case prefixPayloads:
			return activeForPayloads.HasValue(key[len(kind):])
		}
		return false
	}
}
