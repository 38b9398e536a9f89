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
	all       *memory.Layer   // what the last flush held back, and all commits since
	write     []memory.Change // the part of all that goes to Badger
	heldBack  *memory.Layer   // the rest, nil if there is none
	needsRedo bool            // one Badger transaction does not write all
	marked    bool            // the marker names its redo file
}

// planFlush decides what a flush of some layers writes.
func (s *Store) planFlush(g *generation, layers []*memory.Layer) *flushPlan {
	all := memory.Merge(layers)
	p := &flushPlan{all: all, write: all.Changes, needsRedo: isLarge(all)}
	if g.urgency == flushLast || s.sinceLastCommit() >= flushDelay {
		return p
	}
	if p.needsRedo || s.opts.holdBackAlways {
		p.holdBack(g.pending.HeldBack())
	}
	return p
}

// isLarge reports whether a layer exceeds what one Badger transaction takes.
func isLarge(l *memory.Layer) bool { return len(l.Changes) >= MaxCells || l.Size >= MaxBytes }

// holdBack moves the new, short-lived records from p.write to p.heldBack. Those that the flush
// before has held back are written, because they have turned out to last.
func (p *flushPlan) holdBack(before *memory.Layer) {
	all := p.all.Changes
	isHeld, count, size := make([]bool, len(all)), 0, 0
	isShortLived, heldBefore := shortLivedIn(p.all), before.Finder("")
	for i, c := range all {
		fits := size+c.Size() <= maxHeldBackBytes && count < maxHeldBackChanges
		if fits && !c.Existed && isShortLived(c.Key) && !heldBefore.HasValue(c.Key) {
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
	p.write, p.heldBack, p.needsRedo = write, memory.NewLayer(held, p.all.Applied), true
}

// shortLivedIn returns a function that reports whether a record of a layer belongs to an unfinished
// execution. Call it with keys in ascending order. A wrong answer costs only time.
func shortLivedIn(l *memory.Layer) func(key []byte) bool {
	executions, payloads := l.Finder(prefixActive), l.Finder(prefixActive)
	return func(key []byte) bool {
		switch kind := segmentOf(key); string(kind) {
		case prefixActive, prefixWaiting:
			return true
		case prefixExecutions:
			return executions.HasValue(key[len(kind):])
		case prefixPayloads:
			return payloads.HasValue(key[len(kind):])
		}
		return false
	}
}
