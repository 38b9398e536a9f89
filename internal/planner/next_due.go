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
	looking sync.Mutex // one look at a time

	mu   sync.Mutex
	from int64
}

func (h *firstDueFinder) reset() { h.noteEntry(minTime) }

// noteEntry notes that an entry was added to the index, at the time at.
func (h *firstDueFinder) noteEntry(at int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.from = min(h.from, at)
}

func (h *firstDueFinder) observe(eff *raftfsm.Effects) {
	switch {
	case eff.Restored || eff.Loaded:
		h.reset()
	case eff.Due != 0:
		h.noteEntry(eff.Due)
	}
}

// firstDue returns the earliest time in the due index, false if there is none. It remembers where
// that is, and starts there the next time.
func (h *firstDueFinder) firstDue(view func(func(*store.Reader) error) error) (at int64, ok bool) {
	h.looking.Lock()
	defer h.looking.Unlock()
	h.mu.Lock()
	from := h.from
	h.from = maxTime // what is entered from now on lowers it again
	h.mu.Unlock()
	err := view(func(r *store.Reader) error {
		return r.Due(from, func(e store.DueEntry) (bool, error) {
			at, ok = e.At, true
			return false, nil
		})
	})
	switch {
	case err != nil:
		h.noteEntry(from)
		return 0, false
	case ok:
		h.noteEntry(at)
	}
	return at, ok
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
