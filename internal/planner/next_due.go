package planner

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// firstDueFinder finds the earliest time in the due index on any node, whether it plans or not. It starts
// where it found the last one, because only tombstones are left before. An earlier entry that is
// added meanwhile moves the start back.
type firstDueFinder struct {
	searchMu sync.Mutex // one search at a time

	mu   sync.Mutex
	from store.DueEntry
}

// reset makes the next search start at the beginning of the due index.
func (f *firstDueFinder) reset() { f.lowerStartTo(store.DueEntry{At: minTime}) }

// lowerStartTo notes that the due index has an entry, so that the next search starts no later.
func (f *firstDueFinder) lowerStartTo(e store.DueEntry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.At < f.from.At {
		f.from = e
	} else if e.At == f.from.At {
		f.from = store.DueEntry{At: e.At} // before both
	}
}

// observe keeps firstDue from overlooking a new entry of the due index. firstDue reads the index only from
// the time that it found last. observe moves that time back if committed commands (eff) have added an
// earlier entry, or replaced the whole state.
func (f *firstDueFinder) observe(eff *raftfsm.Effects) {
	switch {
	case replacesState(eff):
		f.reset()
	case eff.Due != 0:
		f.lowerStartTo(store.DueEntry{At: eff.Due})
	}
}

// firstDue returns the earliest time in the due index, false if there is none. It remembers where
// that is, and starts there the next time, which skips the tombstones of deleted entries.
func (f *firstDueFinder) firstDue(view func(func(*store.Reader) error) error) (at int64, ok bool) {
	f.searchMu.Lock()
	defer f.searchMu.Unlock()
	f.mu.Lock()
	from := f.from
	f.from = store.DueEntry{At: noneKnown} // lowered again by the result, and by entries that are added during the search
	f.mu.Unlock()
	var first store.DueEntry
	err := view(func(r *store.Reader) error {
		return r.DueFrom(from, func(e store.DueEntry) (bool, error) {
			first = e
			ok = true
			return false, nil
		})
	})
	switch {
	case err != nil:
		f.lowerStartTo(from) // the next search repeats this one
		return 0, false
	case ok:
		f.lowerStartTo(first)
	}
	return first.At, ok
}

// NextDue returns the earliest time at which something is due: a due time of a schedule that has
// not been fired, the next attempt of an execution, a start deadline, or the end of a pause.
func (p *Planner) NextDue() (time.Time, bool) {
	at, ok := p.firstDueFinder.firstDue(p.cfg.View)
	if !ok {
		return time.Time{}, false
	}
	return time.Unix(0, at).UTC(), true
}
