package store

import (
	"hash/maphash"
	"iter"
)

// recordIndex finds cached records by key. It is a hash table with linear probing.
//
// Tens of thousands of records enter and leave it each second, so most of its memory is outside the
// processor's caches, and the time goes into waiting for that memory. A slot holds the hash next to the
// pointer. So a search for a new key, a removal and a rotation each read one place, where a Go map reads
// several.
type recordIndex struct {
	slots []indexSlot // a power of two, and at most half of them in use
	count int
}

type indexSlot struct {
	record *cachedRecord // nil: the slot is free
	hash   uint32
	recent bool // the record was used since the last rotation
}

const minIndexSlots = 16

// keySeed differs in each process, so that nobody can choose keys that collide. The state does not depend
// on it.
var keySeed = maphash.MakeSeed()

func hashKey(key []byte) uint32 { return uint32(maphash.Bytes(keySeed, key)) }

// firstSlot returns where the search for a hash begins.
func (x *recordIndex) firstSlot(hash uint32) int { return int(hash) & (len(x.slots) - 1) }

// nextSlot returns the slot after i, or the first after the last.
func (x *recordIndex) nextSlot(i int) int { return (i + 1) & (len(x.slots) - 1) }

// find returns the slot of the record with a key, nil if there is none. It is valid until the index changes.
func (x *recordIndex) find(key []byte) *indexSlot {
	if x.count == 0 {
		return nil
	}
	hash := hashKey(key)
	for i := x.firstSlot(hash); x.slots[i].record != nil; i = x.nextSlot(i) {
		if slot := &x.slots[i]; slot.hash == hash && slot.record.name == string(key) {
			return slot
		}
	}
	return nil
}

// add adds a record, as recently used. The index must not have its key yet.
func (x *recordIndex) add(c *cachedRecord) {
	if 2*(x.count+1) > len(x.slots) {
		for slot := range usedSlots(x.replaceSlots(x.count + 1)) {
			x.insert(slot)
		}
	}
	c.hash = hashKey(c.key())
	x.insert(indexSlot{record: c, hash: c.hash, recent: true})
}

// insert puts a record into the first free slot that a search for it reaches.
func (x *recordIndex) insert(slot indexSlot) {
	i := x.firstSlot(slot.hash)
	for x.slots[i].record != nil {
		i = x.nextSlot(i)
	}
	x.slots[i] = slot
	x.count++
}

// remove removes a record that the index has. A search stops at a free slot, so each record after it
// moves into the gap if its search passes there.
func (x *recordIndex) remove(c *cachedRecord) {
	gap := x.firstSlot(c.hash)
	for x.slots[gap].record != c {
		gap = x.nextSlot(gap)
	}
	steps := func(from, to int) int { return (to - from) & (len(x.slots) - 1) }
	for i := x.nextSlot(gap); x.slots[i].record != nil; i = x.nextSlot(i) {
		if passesGap := steps(x.firstSlot(x.slots[i].hash), i) >= steps(gap, i); passesGap {
			x.slots[gap] = x.slots[i]
			gap = i
		}
	}
	x.slots[gap] = indexSlot{}
	x.count--
}

// rotate drops the records that were not used since the last rotation, and counts the others as unused
// from now on.
func (x *recordIndex) rotate() {
	kept := 0
	for slot := range usedSlots(x.slots) {
		if slot.recent {
			kept++
		}
	}
	for slot := range usedSlots(x.replaceSlots(kept)) {
		if slot.recent {
			slot.recent = false
			x.insert(slot)
		}
	}
}

// replaceSlots empties the index, gives it enough slots for so many records, and returns the old ones.
func (x *recordIndex) replaceSlots(records int) (old []indexSlot) {
	size := minIndexSlots
	for size < 2*records {
		size *= 2
	}
	old = x.slots
	x.slots = make([]indexSlot, size)
	x.count = 0
	return old
}

// usedSlots yields the slots that hold a record.
func usedSlots(slots []indexSlot) iter.Seq[indexSlot] {
	return func(yield func(indexSlot) bool) {
		for _, slot := range slots {
			if slot.record != nil && !yield(slot) {
				return
			}
		}
	}
}
