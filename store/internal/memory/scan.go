package memory

import (
	"bytes"
	"sort"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// Run is a sequence of changes in key order that a scan reads from one end.
type Run struct {
	Changes []Change
	reverse bool
}

// head returns the next change, nil at the end.
func (r *Run) head() *Change {
	switch {
	case len(r.Changes) == 0:
		return nil
	case r.reverse:
		return &r.Changes[len(r.Changes)-1]
	default:
		return &r.Changes[0]
	}
}

// drop removes the next change.
func (r *Run) drop() {
	if r.reverse {
		r.Changes = r.Changes[:len(r.Changes)-1]
	} else {
		r.Changes = r.Changes[1:]
	}
}

// changesWithin returns the changes to records with a prefix, from start on in the direction of the
// scan.
func (l *Layer) changesWithin(prefix, start []byte, reverse bool) Run {
	first := prefix
	if !reverse && bytes.Compare(start, prefix) > 0 {
		first = start
	}
	from := l.Changes[l.lowerBound(first):]
	isBeyond := func(i int) bool {
		if i >= len(from) || !bytes.HasPrefix(from[i].Key, prefix) {
			return true
		}
		return reverse && start != nil && bytes.Compare(from[i].Key, start) > 0
	}
	// Most layers have few changes with the prefix, or none, so the search begins nearby.
	low := 0
	high := 0
	for !isBeyond(high) {
		low = high + 1
		high = 4*high + 1
	}
	n := low + sort.Search(high-low, func(i int) bool { return isBeyond(low + i) })
	return Run{from[:n], reverse}
}

// Scan reads changes in memory and records in Badger as one sequence. For each key the newest value
// counts.
type Scan struct {
	inMemory          []Run // newest first
	badgerCursor      *cursor
	reverse           bool
	currentFromBadger bool // Key and Value are those of badgerCursor, which has to move before the next record

	Key, Value []byte // valid until the next move
	Passed     int    // records so far, with those that a commit in memory has deleted
}

// Scan starts to read the records with a prefix, beginning at start. Changes in newer replace those
// of the view.
func (v *View) Scan(prefix, start []byte, reverse bool, newer ...Run) (*Scan, error) {
	c, err := newCursor(v.badgerState.tables, prefix, reverse)
	if err != nil {
		return nil, err
	}
	s := &Scan{inMemory: newer, badgerCursor: c, reverse: reverse}
	for i := range newer {
		newer[i].reverse = reverse
	}
	for _, l := range v.layers {
		if r := l.changesWithin(prefix, start, reverse); len(r.Changes) > 0 {
			s.inMemory = append(s.inMemory, r)
		}
	}
	if err := c.begin(start); err != nil {
		c.close()
		return nil, err
	}
	return s, nil
}

// Close releases the tables.
func (s *Scan) Close() { s.badgerCursor.close() }

// Next moves to the next record, which is then in Key and Value. It returns false at the end. It
// skips records that a newer commit has deleted.
func (s *Scan) Next() (bool, error) {
	for {
		if s.currentFromBadger { // the previous record came from Badger's cursor, which still stands on it
			if err := s.badgerCursor.next(); err != nil {
				return false, err
			}
			s.currentFromBadger = false
		}
		if !s.findNext() {
			return false, nil
		}
		if err := s.advanceSourcesPastKey(); err != nil { // Key and Value stay as they are
			return false, err
		}
		s.Passed++
		if deleted := s.Value == nil; !deleted {
			return true, nil
		}
	}
}

// findNext sets Key to the next key of the scan, from memory or Badger, and Value to its newest value.
// It advances neither source, and returns false if both are exhausted.
func (s *Scan) findNext() (ok bool) {
	for i := range s.inMemory {
		if c := s.inMemory[i].head(); c != nil && (!ok || s.before(c.Key, s.Key)) { // newest first, so the newest wins a tie
			s.Key = c.Key
			s.Value = c.Value
			ok = true
		}
	}
	if s.badgerCursor.inPrefix && (!ok || s.before(s.badgerCursor.key, s.Key)) {
		s.Key = s.badgerCursor.key
		s.Value = s.badgerCursor.value
		ok = true
		s.currentFromBadger = true
	}
	return ok
}

// before reports whether key a comes before b in the direction of the scan.
func (s *Scan) before(a, b []byte) bool {
	order := bytes.Compare(a, b)
	return (order < 0 && !s.reverse) || (order > 0 && s.reverse)
}

// advanceSourcesPastKey advances each source that stands on Key, so that older values of that record are
// skipped. If Key and Value point into Badger's cursor, advancing it would invalidate them, so Next does
// that later.
func (s *Scan) advanceSourcesPastKey() error {
	for i := range s.inMemory {
		if c := s.inMemory[i].head(); c != nil && bytes.Equal(c.Key, s.Key) {
			s.inMemory[i].drop()
		}
	}
	if !s.currentFromBadger && s.badgerCursor.inPrefix && bytes.Equal(s.badgerCursor.key, s.Key) {
		return s.badgerCursor.next()
	}
	return nil
}

// Each calls fn with each remaining record, until it returns false.
func (s *Scan) Each(fn func(key []byte, decode func(codec.Message) error) (bool, error)) error {
	dec := func(m codec.Message) error { return codec.Decode(s.Key, s.Value[codec.EnvelopeSize:], m) }
	for {
		ok, err := s.Next()
		if err != nil || !ok {
			return err
		}
		more, err := fn(s.Key, dec)
		if err != nil || !more {
			return err
		}
	}
}
