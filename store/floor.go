package store

import (
	"bytes"
	"sync"
)

// Some ranges of keys are consumed from their beginning, such as a queue. A deleted key stays in Badger's tables
// until a compaction, and a scan from the beginning passes all of them. So the store remembers the floor of such a
// range: a key below which the range has no record. A transaction's scan begins there, and raises the floor to the
// first record that it finds. Each write of a new record below the floor lowers it, and so does an undo.
//
// A floor changes only how long a scan takes, so it may be forgotten at any time. That happens at a restart, and while
// more than floorsKept ranges of a kind are in use. The next scan then passes the deleted keys of its range again.

// rangeSuffix lists the kinds of records whose ranges have floors. The value is how many bytes after the first
// zero byte of a key still belong to the prefix of its range.
var rangeSuffix = map[string]int{
	prefixWaiting:         0, // a queue
	prefixActive:          0, // a job
	prefixWaitingTriggers: 0,
	prefixGroupSchedules:  0,
	prefixGroupPauses:     0,
	prefixNotable:         0, // a NotableKind
	prefixEndedTriggers:   1, // a job and an EndedTriggerKind
	prefixOwed:            1, // likewise
	prefixBareKeys:        1, // a job and an order
	prefixMembers:         1, // a job and a GroupList
}

const (
	// emptyRange is the floor of a range without records. It is above every key.
	emptyRange = "\xff"
	// floorsKept is how many of the most recently scanned ranges of a kind keep their floors, at least.
	floorsKept = 8_192
)

// floors has the floors of one kind of record, by the prefix of the range.
type floors struct {
	suffix int // see rangeSuffix

	mu            sync.Mutex // the open transaction writes, and Reader.FirstWaiting reads
	recent, older map[string]string
}

// newFloors returns empty floors for each kind of record that has them.
func newFloors() map[string]*floors {
	all := map[string]*floors{}
	for kind, suffix := range rangeSuffix {
		all[kind] = &floors{suffix: suffix, recent: map[string]string{}}
	}
	return all
}

// rangeOf returns the prefix of the range that a key belongs to, nil if the key is too short.
func (f *floors) rangeOf(key []byte) []byte {
	zero := bytes.IndexByte(key, 0)
	if end := zero + 1 + f.suffix; zero >= 0 && end <= len(key) {
		return key[:end]
	}
	return nil
}

// of returns the floor of a range, or its prefix if none is known.
func (f *floors) of(prefix []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, known := range [...]map[string]string{f.recent, f.older} {
		if floor, ok := known[string(prefix)]; ok {
			return []byte(floor)
		}
	}
	return prefix
}

// raise notes that a range has no record below floor.
func (f *floors) raise(prefix, floor []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.recent[string(prefix)] == string(floor) {
		return
	}
	if len(f.recent) >= floorsKept {
		f.older = f.recent
		f.recent = map[string]string{}
	}
	f.recent[string(prefix)] = string(floor)
}

// lower moves the floor of a new record's range down to the record, if the floor is above it.
func (f *floors) lower(c *cachedRecord) {
	prefix := c.name[:len(f.rangeOf(c.key()))]
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, known := range [...]map[string]string{f.recent, f.older} {
		if c.name < known[prefix] {
			known[prefix] = c.name
		}
	}
}

// scanFromFloor scans a range from its floor, and raises the floor to the first record that it finds. If from
// is above the floor, it scans from there, and leaves the floor unchanged.
func (t *Tx) scanFromFloor(f *floors, prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	floor := f.of(prefix)
	switch {
	case string(floor) == emptyRange:
		return nil
	case bytes.Compare(from, floor) > 0: // what this scan finds says nothing about the beginning
		return t.scan(prefix, from, fn)
	}
	found := false
	err := t.scan(prefix, floor, func(key []byte, decode func(Message) error) (bool, error) {
		if !found {
			found = true
			f.raise(prefix, key)
		}
		return fn(key, decode)
	})
	if err == nil && !found {
		f.raise(prefix, []byte(emptyRange))
	}
	return err
}

// FirstWaiting returns the first execution in a queue. ok is false if the queue is empty. To skip deleted keys,
// it begins at the queue's newest floor. So it may miss executions that have left the queue since r was opened.
func (r *Reader) FirstWaiting(class string) (first WaitingEntry, ok bool, err error) {
	prefix := jobPrefix(prefixWaiting, class)
	err = r.waiting(prefix, r.gen.txCache.floors[prefixWaiting].of(prefix), func(w WaitingEntry) (bool, error) {
		first = w
		ok = true
		return false, nil
	})
	return first, ok, err
}
