package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

var (
	errTxOpen   = errors.New("another transaction is open")
	errScanning = errors.New("cannot write within a scan of the same transaction")
)

// Tx is a transaction: it collects the changes of one or more log entries and commits them as a
// whole, together with the applied index. It reads its own writes. A store has one Tx at a time,
// for use by one goroutine.
type Tx struct {
	records
	s            *Store
	gen          *generation
	view         *memory.View
	cache        *txCache
	applied      *Applied
	dirtyRecords int          // how many records it has written
	bytes        int          // their keys and values, roughly
	steps        int          // see Steps
	running      *memory.Scan // the innermost scan, nil if none runs
	endErr       error        // what calls return once the transaction has ended
	staging      staging

	backlogChanges map[uint32]int64 // see TakeBacklogChanges
}

// Begin starts a transaction. If that fails, each call on the transaction returns the error.
func (s *Store) Begin() *Tx {
	t := &Tx{s: s, applied: &Applied{}}
	t.src = t // the typed reads, such as Execution, go through t and so see its writes
	g, err := s.pinAsWriter()
	if err != nil {
		t.endErr = err
		return t
	}
	v, err := g.pending.View() // Badger, and the commits that are not flushed yet
	if err != nil {
		s.leaveAsWriter(g)
		t.endErr = err
		return t
	}
	v.InOrder() // the commands for a crowd come in the order of its IDs
	t.gen = g
	t.cache = g.txCache
	t.view = v
	t.applied = s.Applied()
	t.keyBuffer = make([]byte, 0, 256)
	return t
}

// Applied returns the record meta/applied, which says up to which log entry the state has come.
// Commit writes it together with the changes. Before that, the caller updates its fields for the
// entries that it applies: index, term, log time, sequence and level. Commit computes the others,
// the digest and the number of records.
func (t *Tx) Applied() *Applied { return t.applied }

// Size returns how much a commit would write, to be compared with MaxCells and MaxBytes.
func (t *Tx) Size() (cells, bytes int) { return t.dirtyRecords, t.bytes }

// Steps returns how often the transaction has read or written a record, or passed one in a forward scan.
// It measures work without a clock.
func (t *Tx) Steps() int { return t.steps }

// MaxCells and MaxBytes are the highest limits of one Badger transaction. Commit accepts more, and the
// store writes that in parts; see large_flush.go.
const (
	MaxCells = batchRecords - 16
	MaxBytes = batchBytes - 4096
	// MaxRecord is the size of the largest encoded record that Put accepts.
	MaxRecord = codec.MaxRecord
)

// cachedRecord returns what the transaction knows of a record: its committed value and the new one. The
// first time, it reads the committed value, unless the cache has it from an earlier transaction.
func (t *Tx) cachedRecord(key []byte) (*cachedRecord, error) {
	if t.endErr != nil {
		return nil, t.endErr
	}
	t.steps++
	if c := t.cache.find(key); c != nil {
		return c, nil
	}
	old, err := t.view.Get(key)
	if err != nil {
		return nil, err
	}
	return t.cache.remember(key, old), nil
}

// assumeAbsent notes that a record does not exist, because the caller promises so. That saves looking
// it up in Badger before it is written. It changes nothing if the cache knows the record.
func (t *Tx) assumeAbsent(key []byte) error {
	if t.endErr != nil {
		return t.endErr
	}
	if t.cache.find(key) == nil {
		t.cache.remember(key, nil)
	}
	return nil
}

// Job reads jobs/{id}, nil if there is none. All readers share the record, also after the
// transaction: change only a copy.
func (t *Tx) Job(id string) (*Job, error) {
	key := t.tempJobKey(prefixJobs, id)
	c, err := t.cachedRecord(key)
	if err != nil || c.value == nil {
		return nil, err
	}
	if c.decodedJob == nil {
		j, err := t.cache.jobs.decode(key, c.value[codec.EnvelopeSize:])
		if err != nil {
			return nil, err
		}
		t.cache.change(c, c.value, j) // same value; keeps the decoded job for the next read
	}
	return c.decodedJob, nil
}

// TakeSchedule reads schedule/{job}, nil if there is none. The caller may change the record. If
// ReuseSchedule has left the decoded record in the cache, the first caller gets that one.
func (t *Tx) TakeSchedule(job string) (*Schedule, error) {
	key := t.tempJobKey(prefixSchedule, job)
	c, err := t.cachedRecord(key)
	if err != nil || c.value == nil {
		return nil, err
	}
	s, isCurrent := t.cache.schedules.take(c)
	if isCurrent {
		return s, nil
	}
	if err := codec.Decode(key, c.value[codec.EnvelopeSize:], s); err != nil {
		return nil, err
	}
	return s, nil
}

// value returns an encoded record as this transaction sees it, nil if there is none.
func (t *Tx) value(key []byte) ([]byte, error) {
	c, err := t.cachedRecord(key)
	if err != nil {
		return nil, err
	}
	return c.value, nil
}

// Get reads a record with the writes of this transaction. It returns false if there is none.
func (t *Tx) Get(key []byte, into Message) (bool, error) {
	c, err := t.cachedRecord(key)
	if err != nil || c.value == nil {
		return false, err
	}
	return true, codec.Decode(key, c.value[codec.EnvelopeSize:], into)
}

// Put writes a record.
func (t *Tx) Put(key []byte, m Message) error {
	value, err := codec.Seal(key, m)
	if err != nil {
		return err
	}
	if len(value) > MaxRecord {
		return fmt.Errorf("%w: record %q has %d bytes, at most %d fit", ErrTooBig, key, len(value), MaxRecord)
	}
	return t.set(key, value)
}

// Delete removes a record, if it exists.
func (t *Tx) Delete(key []byte) error { return t.set(key, nil) }

// set changes a record within the transaction; a nil value deletes it. It saves the previous value
// for Undo.
func (t *Tx) set(key, value []byte) error {
	if t.running != nil { // a scan's callback may not write
		return errScanning
	}
	if err := writableKey(key); err != nil {
		return err
	}
	c, err := t.cachedRecord(key)
	if err != nil {
		return err
	}
	if c.dirty { // written before, so the size of the transaction includes it already
		t.bytes += len(value) - len(c.value)
	} else {
		t.dirtyRecords++
		t.bytes += len(key) + len(value) + memory.ChangeCost
	}
	t.cache.index.note(c)
	undo := c.undoEntry()
	if value == nil && !c.dirty && valuefile.IsLarge(key, len(c.committed)) {
		c.summarize()
		undo = undoEntry{record: c, readAgain: true}
	}
	t.cache.undo = append(t.cache.undo, undo)
	t.cache.change(c, value, nil) // nil: not decoded yet
	c.evict = false               // a request to drop it from the cache was about the previous value
	c.markDirty()
	return nil
}

// evictAfterCommit drops a record that was just written from the cache at the commit, because it will
// hardly be read again.
func (t *Tx) evictAfterCommit(key []byte) {
	if c := t.cache.find(key); c != nil {
		c.evict = true
	}
}

// writableKey returns an error if records cannot have this key. Keys below meta/ belong to the
// store.
func writableKey(key []byte) error {
	if len(key) > codec.MaxKey {
		return fmt.Errorf("%w: key %.64q has %d bytes, at most %d fit", ErrTooBig, key, len(key), codec.MaxKey)
	}
	namesKind := len(segmentOf(key)) > 0 // it begins with a kind of record, such as "jobs/"
	if !namesKind || bytes.HasPrefix(key, []byte(prefixMeta)) {
		return fmt.Errorf("%w: %.64q", errKey, key)
	}
	return nil
}

// Scan reads the records with a prefix in ascending order, starting at the key from, with the
// writes of this transaction. Key and decode are valid within the callback only, and the callback
// may not write.
func (t *Tx) Scan(prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	if t.endErr != nil {
		return t.endErr
	}
	start := prefix
	if bytes.Compare(from, start) > 0 {
		start = from
	}
	f := t.cache.floors[string(segmentOf(prefix))]
	hasFloor := f != nil && len(f.rangeOf(prefix)) == len(prefix) // the prefix names exactly one range
	if hasFloor {
		return t.scanFromFloor(f, prefix, start, fn)
	}
	return t.scan(prefix, start, fn)
}

// scan merges the transaction's writes with the committed records that have a prefix, and calls fn with each.
// It begins at start, which must not sort before the prefix, and ignores floors.
func (t *Tx) scan(prefix, start []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	ownWrites := asSortedChanges(t.cache.dirtyWithPrefix(prefix, start))
	const reverse = false
	sc, err := t.view.Scan(prefix, start, reverse, ownWrites)
	if err != nil {
		return err
	}
	defer sc.Close()
	outer := t.running
	t.running = sc // makes writes fail until the scan ends
	defer func() {
		t.running = outer
		t.steps += sc.Passed
	}()
	return sc.Each(fn)
}

// WillChangeScanned says, in the callback of a scan, that the caller will change or delete the present record after the scan. A write
// needs the old value, and this saves reading it from Badger again. Large values are not worth their memory.
func (t *Tx) WillChangeScanned() {
	if key, value := t.running.Key, t.running.Value; !valuefile.IsLarge(key, len(value)) && t.cache.find(key) == nil {
		t.cache.remember(key, bytes.Clone(value))
	}
}

// asSortedChanges converts the transaction's own writes to the form in which a scan merges them with the
// committed state.
func asSortedChanges(written []*cachedRecord) memory.Run {
	r := memory.Run{Changes: make([]memory.Change, len(written))}
	for i, c := range written {
		r.Changes[i] = memory.Change{Key: c.key(), Value: c.value}
	}
	return r
}

// Discard ends the transaction without changes. After Commit it does nothing.
func (t *Tx) Discard() { t.abort(ErrClosed) }

// abort ends the transaction and drops its changes. Later calls on it fail with the error why.
func (t *Tx) abort(why error) {
	const committed = false
	t.end(why, committed)
}

// end ends the transaction. Its changes stay in the cache if they were committed, and are dropped
// otherwise. Later calls on the transaction fail with the error why.
func (t *Tx) end(why error, committed bool) {
	if t.gen == nil { // it has ended already, or Begin has failed
		return
	}
	t.endErr = why
	t.cache.end(committed)
	t.view.Release()
	t.s.leaveAsWriter(t.gen)
	t.gen = nil
	t.cache = nil
}

// Commit makes all changes of the transaction visible at once, with the applied index. The Raft log
// makes them durable, and the next Flush writes them to Badger. On a full disk they stay in memory,
// up to a limit. Beyond it Commit returns ErrDiskFull and changes nothing: call it again once there
// is free space. Any other error ends the transaction.
func (t *Tx) Commit() error {
	if t.endErr != nil {
		return t.endErr
	}
	if err := cmp.Or(t.s.failure(), t.UpdateQueryIndex()); err != nil {
		t.abort(err)
		return err
	}
	commit := t.commitToMemory
	if t.staging.unpacks {
		commit = t.commitUnpacking
	}
	err := commit()
	if err != nil && !errors.Is(err, ErrDiskFull) {
		t.abort(err)
	}
	return err
}

// commitToMemory adds the changes to those that wait for a flush.
func (t *Tx) commitToMemory() error {
	if err := t.s.makeRoomForCommit(t.gen); err != nil {
		return err
	}
	t.followStaging()
	next := proto.CloneOf(t.applied)
	changes, grown := t.collectChangesAndDigest(next) // writes the new checksum of the state to next
	layer := memory.NewLayer(changes, next)
	t.gen.size.commit(grown, func() { t.gen.pending.Add(layer) }) // readers see it from here on
	t.s.noteCommit()
	t.s.applied.Store(next)
	const committed = true
	t.end(ErrClosed, committed) // later calls return ErrClosed
	return nil
}

// makeRoomForCommit limits the commits that wait in memory: it flushes them if the background flush has
// fallen behind. On a full disk it cannot flush, so it lets them grow to a higher, hard limit, and then
// returns ErrDiskFull.
func (s *Store) makeRoomForCommit(g *generation) error {
	if err := s.checkSpace(g); err != nil {
		if g.pending.AtHardLimit() {
			return err
		}
		return nil
	}
	if !g.pending.CommitMustWait() {
		return nil
	}
	return s.flush(g, flushAwaited)
}

// collectChangesAndDigest returns the records that the transaction changes, by key, and the bytes that they add.
// It also sets the checksum (Digest) and the number of records in next, which describes the state after the commit.
func (t *Tx) collectChangesAndDigest(next *Applied) (out []memory.Change, grown int64) {
	last := t.s.applied.Load()
	next.Digest = last.Digest
	next.Records = last.Records
	out = make([]memory.Change, 0, t.dirtyRecords)
	// A segment holds the keys with one prefix, such as "jobs/", so this order sorts all keys.
	for _, s := range t.cache.inOrder {
		for _, c := range s.dirtyByKey() {
			if c.changed() {
				out = append(out, memory.Change{Key: c.key(), Value: c.value, Existed: c.committed != nil, SizeBefore: c.committedSize()})
				addToDigest(c, next)
				grown += sizeOfRecord(c.key(), len(c.value)) - sizeOfRecord(c.key(), int(c.committedSize()))
			}
		}
	}
	return out, grown
}

// addToDigest updates the digest and the number of records in next for one changed record. The digest
// is the sum of the hashes of all records.
func addToDigest(c *cachedRecord, next *Applied) {
	if c.committed != nil {
		next.Digest -= c.committedHash()
		next.Records--
	}
	if c.value != nil {
		next.Digest += codec.Hash(c.key(), c.value)
		next.Records++
	}
}
