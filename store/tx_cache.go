package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// cachedRecord is one key that a transaction has touched.
type cachedRecord struct {
	name       string // the key
	segment    *segment
	committed  []byte // value before this transaction, nil if there is none
	value      []byte // value in this transaction, nil if there is none
	decodedJob *Job   // the decoded value of a job's record, nil until it is read
	hash       uint32 // of the key, set by recordIndex
	noted      int32  // its place in indexUpdate.noted, from 1; 0 if it is not there
	dirty      bool   // written by this transaction
	summarized bool   // committed is not the value, but its summary; see summarize
	evict      bool   // hardly read again: the commit drops it from the cache
}

// key returns the record's name as bytes, which must not be changed.
func (c *cachedRecord) key() []byte { return unsafe.Slice(unsafe.StringData(c.name), len(c.name)) }

// changed reports whether the transaction has created, deleted or altered the record.
func (c *cachedRecord) changed() bool {
	return c.summarized || (c.committed == nil) != (c.value == nil) || !bytes.Equal(c.committed, c.value)
}

// summarize replaces a large committed value by its hash and size, which is all that the commit needs of it. One
// transaction can delete a thousand payloads.
func (c *cachedRecord) summarize() {
	summary := binary.BigEndian.AppendUint64(nil, c.committedHash())
	c.committed = binary.BigEndian.AppendUint32(summary, uint32(len(c.committed)))
	c.summarized = true
}

// readAgain undoes summarize.
func (c *cachedRecord) readAgain(from *memory.View) error {
	value, err := from.Get(c.key())
	if err != nil {
		return err
	}
	c.committed = value
	c.summarized = false
	return nil
}

// committedHash returns the part of the digest that the committed value has.
func (c *cachedRecord) committedHash() uint64 {
	if c.summarized {
		return binary.BigEndian.Uint64(c.committed)
	}
	return codec.Hash(c.key(), c.committed)
}

func (c *cachedRecord) committedSize() int32 {
	if c.summarized {
		return int32(binary.BigEndian.Uint32(c.committed[8:]))
	}
	return int32(len(c.committed))
}

// cost estimates the memory of a cached record in bytes: key, value, a fixed overhead, and the decoded
// job if it has one.
func (c *cachedRecord) cost() int {
	const overhead, decodedGrowth = 200, 4
	n := len(c.name) + len(c.value) + overhead
	if c.decodedJob != nil {
		n += decodedGrowth*len(c.value) + overhead
	}
	return n
}

// segment holds the cached records of one kind, such as "due/" or "locks/". So a scan of one kind
// does not go through the records of the others.
type segment struct {
	name          string
	records       recordIndex
	size          int             // bytes of the records used since the last rotation
	shares        int             // see cacheShares
	dirtySorted   []*cachedRecord // written by this transaction, by key
	dirtyUnsorted []*cachedRecord // written, too, and not sorted yet
	cachesAbsence bool            // keep records without a value: missing locks are read again and again
	feedsIndex    bool            // the query index depends on these records
	floors        *floors         // nil if its ranges have none
}

// txCache holds the records that a transaction has read or written. It outlives the transaction, because the
// next one often reads what this one wrote: jobs that are due every second, executions that end. So most reads
// need no table. Its size is limited: each segment rotates after so many bytes, and drops the records that were
// not used between two rotations. Executions that have ended are dropped at once.
type txCache struct {
	segments   map[string]*segment
	inOrder    []*segment    // by name; each commit goes through them
	byLetter   [256]*segment // for each first letter the segment used last, which is faster than the map
	last       *cachedRecord // found or added last, because several calls in a row are often about one record
	rotateSize int           // the size above which a segment with one share rotates
	undo       []undoEntry
	resting    []DueEntry // the next due times of the jobs that Tx.EvictJob has named
	schedules  decodedSchedules
	jobs       jobDecoder
	index      indexUpdate
	floors     map[string]*floors // by kind of record; the map itself never changes
}

// A segment rotates at these sizes times its shares, and so holds about twice as much.
const (
	cacheRotateSize      = 512 << 10
	smallCacheRotateSize = 16 << 10 // with Options.SmallCache
)

// cacheShares has the kinds of records with more than one share: those that a crowd reads again and again. So
// a flood of triggers and payloads takes little memory, and does not push jobs out.
var cacheShares = map[string]int{prefixJobs: 36, prefixSchedule: 12, prefixExecutions: 10, prefixLocks: 8, prefixDue: 4, prefixActive: 4, prefixGroupSchedules: 2}

func newTxCache() *txCache {
	return &txCache{segments: map[string]*segment{}, rotateSize: cacheRotateSize, floors: newFloors()}
}

// segmentOf returns the first part of a key, which names the kind of record.
func segmentOf(key []byte) []byte {
	return key[:bytes.IndexByte(key, '/')+1]
}

// segment returns the part of the cache for the kind of record that a key names, such as "jobs/", and
// creates it if needed. It first tries the one last used with the same first letter, which is faster
// than the map.
func (tc *txCache) segment(key []byte) *segment {
	name := segmentOf(key)
	letter := byte(0)
	if len(name) > 0 {
		letter = name[0]
	}
	if s := tc.byLetter[letter]; s != nil && s.name == string(name) {
		return s
	}
	s := tc.segments[string(name)]
	if s == nil {
		// Missing locks are read again and again, so for locks the cache also remembers absence.
		s = &segment{name: string(name), cachesAbsence: string(name) == prefixLocks, feedsIndex: feedsQueryIndex(string(name))}
		s.shares = max(1, cacheShares[s.name])
		tc.segments[s.name] = s
		tc.inOrder = append(tc.inOrder, s)
		slices.SortFunc(tc.inOrder, func(a, b *segment) int { return strings.Compare(a.name, b.name) })
		s.floors = tc.floors[s.name]
	}
	tc.byLetter[letter] = s
	return s
}

// find returns the cached record of a key, nil if there is none. The record then counts as recently
// used, so that it stays in the cache.
func (tc *txCache) find(key []byte) *cachedRecord {
	if c := tc.last; c != nil && c.name == string(key) {
		return c
	}
	slot := tc.segment(key).records.find(key)
	if slot == nil {
		return nil
	}
	if !slot.recent {
		slot.recent = true
		slot.record.segment.size += slot.record.cost()
	}
	tc.last = slot.record
	return slot.record
}

// spareRecords has the records that commits have dropped from a cache. Those of an execution live only
// until it ends, and memory that was just used is faster than new memory.
var spareRecords = sync.Pool{New: func() any { return new(cachedRecord) }}

// drop removes a record at the end of a transaction, when nothing refers to it any more.
func (tc *txCache) drop(c *cachedRecord) {
	tc.schedules.outdate(c)
	c.segment.records.remove(c)
	c.segment.size -= c.cost()
	*c = cachedRecord{}
	spareRecords.Put(c)
}

// remember adds a key with its committed value.
func (tc *txCache) remember(key, value []byte) *cachedRecord {
	c := spareRecords.Get().(*cachedRecord)
	*c = cachedRecord{name: string(key), segment: tc.segment(key), committed: value, value: value}
	c.segment.records.add(c)
	c.segment.size += c.cost()
	tc.last = c
	return c
}

// end prepares the cache for the next transaction. It keeps the writes of this one if it has
// committed, and reverts them otherwise.
func (tc *txCache) end(committed bool) {
	tc.clearUndo()
	tc.index.forget()
	tc.last = nil // it may be dropped
	tc.schedules.limitMemory()
	for _, s := range tc.inOrder { // one for each kind of record; two lists hold what was written
		tc.endWrites(s, s.dirtySorted, committed)
		tc.endWrites(s, s.dirtyUnsorted, committed)
		s.dirtySorted = s.dirtySorted[:0]
		s.dirtyUnsorted = s.dirtyUnsorted[:0]
	}
	tc.dropResting()
	tc.rotate()
}

// dropResting drops the records of the jobs that Tx.EvictJob has named.
func (tc *txCache) dropResting() {
	var buffer [256]byte
	drop := func(key []byte) {
		if c := tc.find(key); c != nil {
			tc.last = nil
			tc.drop(c)
		}
	}
	for _, next := range tc.resting {
		for _, prefix := range [...]string{prefixJobs, prefixSchedule, prefixLocks} {
			drop(append(append(buffer[:0], prefix...), next.Job...))
		}
		drop(appendDueKey(buffer[:0], next))
	}
	clear(tc.resting)
	tc.resting = tc.resting[:0]
}

// endWrites keeps or reverts what a transaction has written to cached records, and clears the list. s is
// the part of the cache that holds their kind of record. Records that are not worth their memory leave
// the cache.
func (tc *txCache) endWrites(s *segment, written []*cachedRecord, keepWrites bool) {
	for _, c := range written {
		if keepWrites {
			c.committed = c.value
		} else {
			tc.change(c, c.committed, nil) // back to the value before the transaction; nil drops the decoded job
		}
		rarelyReadAgain := keepWrites && c.evict // the writer has said so, as for an ended execution
		// That a record does not exist is worth caching only for locks, which are looked up again and again.
		uselessAbsence := c.committed == nil && !s.cachesAbsence
		c.dirty = false
		c.evict = false
		if rarelyReadAgain || uselessAbsence || c.summarized {
			tc.drop(c)
		}
	}
	clear(written)
}

// rotate limits the size of the cache: each full segment drops the records that were not used since its last
// rotation.
func (tc *txCache) rotate() {
	for _, s := range tc.inOrder {
		if s.size > tc.rotateSize*s.shares {
			s.size = 0
			s.records.rotate()
		}
	}
}

// change sets the value of a cached record in this transaction. job is the decoded value, or nil. A
// schedule that was decoded from the previous value is dropped.
func (tc *txCache) change(c *cachedRecord, value []byte, job *Job) {
	tc.schedules.outdate(c)
	if f := c.segment.floors; f != nil && c.value == nil && value != nil {
		f.lower(c)
	}
	c.segment.size -= c.cost()
	c.value = value
	c.decodedJob = job
	c.segment.size += c.cost()
}

// markDirty marks a cached record as written by this transaction.
func (c *cachedRecord) markDirty() {
	if !c.dirty {
		c.dirty = true
		c.segment.dirtyUnsorted = append(c.segment.dirtyUnsorted, c)
	}
}

func byKey(a, b *cachedRecord) int { return strings.Compare(a.name, b.name) }

// dirtyByKey returns the records that the transaction has written, by key. It sorts only those that
// are new since the last call, and merges them in from the back. So a transaction can scan after every
// write.
func (s *segment) dirtyByKey() []*cachedRecord {
	if len(s.dirtyUnsorted) == 0 {
		return s.dirtySorted
	}
	slices.SortFunc(s.dirtyUnsorted, byKey)
	i := len(s.dirtySorted) - 1
	j := len(s.dirtyUnsorted) - 1
	s.dirtySorted = append(s.dirtySorted, s.dirtyUnsorted...)
	for k := len(s.dirtySorted) - 1; j >= 0; k-- {
		if i >= 0 && byKey(s.dirtySorted[i], s.dirtyUnsorted[j]) > 0 {
			s.dirtySorted[k] = s.dirtySorted[i]
			i--
		} else {
			s.dirtySorted[k] = s.dirtyUnsorted[j]
			j--
		}
	}
	s.dirtyUnsorted = s.dirtyUnsorted[:0]
	return s.dirtySorted
}

// dirtyWithPrefix returns the records with a prefix that the transaction has written, by key, from
// start on. The cache has one segment for each kind of record.
func (tc *txCache) dirtyWithPrefix(prefix, start []byte) []*cachedRecord {
	var all []*cachedRecord
	if name := segmentOf(prefix); len(name) > 0 {
		if s := tc.segments[string(name)]; s != nil {
			all = s.dirtyByKey()
		}
	} else { // the prefix covers several segments, which is rare
		for _, s := range tc.inOrder {
			all = append(all, s.dirtyByKey()...)
		}
		slices.SortFunc(all, byKey)
	}
	from, _ := slices.BinarySearchFunc(all, start, func(c *cachedRecord, k []byte) int { return bytes.Compare(c.key(), k) })
	all = all[from:]
	n := 0
	for n < len(all) && bytes.HasPrefix(all[n].key(), prefix) {
		n++
	}
	return all[:n]
}

// dirtyUpTo returns the records with a prefix that the transaction has written, by key, up to and
// including the key last.
func (tc *txCache) dirtyUpTo(prefix, last []byte) []*cachedRecord {
	first := prefix // no key with the prefix sorts before it
	dirty := tc.dirtyWithPrefix(prefix, first)
	for len(dirty) > 0 && bytes.Compare(dirty[len(dirty)-1].key(), last) > 0 {
		dirty = dirty[:len(dirty)-1]
	}
	return dirty
}
