package store

import (
	"bytes"
	"slices"
	"strings"
	"unsafe"
)

// cell is one key that a transaction has touched.
type cell struct {
	name      string // the key
	segment   *segment
	old       []byte // committed value, nil if there is none
	value     []byte // value in this transaction, nil if there is none
	job       *Job   // the decoded value of a job's record, nil until it is read
	dirty     bool   // written by this transaction
	notNeeded bool   // hardly read again: the commit drops it from the cache
}

// key returns the cell's name as bytes, which must not be changed.
func (c *cell) key() []byte { return unsafe.Slice(unsafe.StringData(c.name), len(c.name)) }

func (c *cell) changed() bool {
	return (c.old == nil) != (c.value == nil) || !bytes.Equal(c.old, c.value)
}

// cost estimates how much memory a cell takes.
func (c *cell) cost() int {
	n := len(c.name) + len(c.value) + 200
	if c.job != nil {
		n += 4*len(c.value) + 200
	}
	return n
}

// segment holds the cells of one kind of record, such as "due/" or "locks/". So a scan of one kind
// does not go through the cells of the others.
type segment struct {
	name       string
	young, old map[string]*cell // used in this turn, and in the one before
	dirty      []*cell          // sorted by key
	fresh      []*cell          // dirty, too, and not sorted yet
	keepAbsent bool             // keep cells without a value: missing locks are read again and again
}

// txCache holds the records that a transaction has read or written. It outlives the transaction,
// because the next one often reads what this one wrote: jobs that are due every second, executions
// that end. So most reads need no table. Its size is limited: a turn ends after so many bytes, and
// cells that were not used for a whole turn are dropped. Executions that have ended are dropped at
// once.
type txCache struct {
	segments map[string]*segment
	byLetter [256]*segment // for each first letter the segment used last, which is faster than the map
	last     *cell         // found or added last, because several calls in a row are often about one record
	size     int           // bytes of the cells used in this turn
	turn     int           // bytes after which a turn ends
	undo     []undoEntry
	schedule decodedSchedule // see Tx.ReuseSchedule
}

// decodedSchedule is the current value of a cell in decoded form.
type decodedSchedule struct {
	cell   *cell
	record *Schedule
}

// These are the sizes of a turn. The cache holds the cells of two turns.
const (
	cacheTurn      = 32 << 20
	smallCacheTurn = 1 << 20 // with Options.SmallCache
)

func newTxCache() *txCache { return &txCache{segments: map[string]*segment{}, turn: cacheTurn} }

// segmentOf returns the first part of a key, which names the kind of record.
func segmentOf(key []byte) []byte {
	return key[:bytes.IndexByte(key, '/')+1]
}

func (o *txCache) segment(key []byte) *segment {
	name, letter := segmentOf(key), byte(0)
	if len(name) > 0 {
		letter = name[0]
	}
	if s := o.byLetter[letter]; s != nil && s.name == string(name) {
		return s
	}
	s := o.segments[string(name)]
	if s == nil {
		s = &segment{name: string(name), young: map[string]*cell{}, keepAbsent: string(name) == prefixLocks}
		o.segments[s.name] = s
	}
	o.byLetter[letter] = s
	return s
}

// find returns the cell of a key, nil if there is none.
func (o *txCache) find(key []byte) *cell {
	if c := o.last; c != nil && c.name == string(key) {
		return c
	}
	s := o.segment(key)
	c := s.young[string(key)]
	if c == nil {
		if c = s.old[string(key)]; c == nil {
			return nil
		}
		delete(s.old, c.name)
		o.keep(c)
	}
	o.last = c
	return c
}

// remember adds a key with its committed value.
func (o *txCache) remember(key, value []byte) *cell {
	c := &cell{name: string(key), segment: o.segment(key), old: value, value: value}
	o.keep(c)
	o.last = c
	return c
}

func (o *txCache) keep(c *cell) {
	c.segment.young[c.name] = c
	o.size += c.cost()
}

// end ends a transaction. Its values become the committed ones, or are dropped. Records that will
// hardly be read again leave the cache, and all that were not used for a while, when it is too
// large.
func (o *txCache) end(committed bool) {
	o.forgetWrites()
	o.last, o.schedule = nil, decodedSchedule{}
	for _, s := range o.segments {
		for _, list := range [2][]*cell{s.dirty, s.fresh} {
			for _, c := range list {
				if committed {
					c.old = c.value
				} else {
					o.change(c, c.old, nil)
				}
				if done := c.notNeeded && committed; done || c.old == nil && !s.keepAbsent {
					delete(s.young, c.name)
					o.size -= c.cost()
				}
				c.dirty, c.notNeeded = false, false
			}
			clear(list)
		}
		s.dirty, s.fresh = s.dirty[:0], s.fresh[:0]
	}
	if o.size > o.turn {
		o.size = 0
		for _, s := range o.segments {
			s.old, s.young = s.young, map[string]*cell{}
		}
	}
}

// change sets the value of a cell in this transaction.
func (o *txCache) change(c *cell, value []byte, job *Job) {
	if o.schedule.cell == c {
		o.schedule = decodedSchedule{}
	}
	o.size -= c.cost()
	c.value, c.job = value, job
	o.size += c.cost()
}

// touch marks a cell as written by this transaction.
func (c *cell) touch() {
	if !c.dirty {
		c.dirty = true
		c.segment.fresh = append(c.segment.fresh, c)
	}
}

func byKey(a, b *cell) int { return strings.Compare(a.name, b.name) }

// dirtyByKey returns the changed cells by key. It sorts only those that are new since the last call
// and merges them, so that a transaction can scan after every write.
func (s *segment) dirtyByKey() []*cell {
	if len(s.fresh) == 0 {
		return s.dirty
	}
	slices.SortFunc(s.fresh, byKey)
	i, j := len(s.dirty)-1, len(s.fresh)-1
	s.dirty = append(s.dirty, s.fresh...)
	for k := len(s.dirty) - 1; j >= 0; k-- {
		if i >= 0 && byKey(s.dirty[i], s.fresh[j]) > 0 {
			s.dirty[k] = s.dirty[i]
			i--
		} else {
			s.dirty[k] = s.fresh[j]
			j--
		}
	}
	s.fresh = s.fresh[:0]
	return s.dirty
}

// dirtyWithPrefix returns the changed cells with a prefix, by key, from start on.
func (o *txCache) dirtyWithPrefix(prefix, start []byte) []*cell {
	var all []*cell
	if name := segmentOf(prefix); len(name) > 0 {
		if s := o.segments[string(name)]; s != nil {
			all = s.dirtyByKey()
		}
	} else { // the prefix covers several segments, which is rare
		for _, s := range o.segments {
			all = append(all, s.dirtyByKey()...)
		}
		slices.SortFunc(all, byKey)
	}
	from, _ := slices.BinarySearchFunc(all, start, func(c *cell, k []byte) int { return bytes.Compare(c.key(), k) })
	all = all[from:]
	n := 0
	for n < len(all) && bytes.HasPrefix(all[n].key(), prefix) {
		n++
	}
	return all[:n]
}
