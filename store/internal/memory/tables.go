package memory

import (
	"bytes"
	"errors"
	"runtime/debug"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// Tables is the state on disk at one moment: Badger's tables, and the value files that they point into.
type Tables struct {
	Txn *badger.Txn
	// Compressed says whether reads must look for blocks that Badger has skipped. Nil means that they need not.
	Compressed *atomic.Bool

	values        *valuefile.Set
	releaseValues func()
}

// OpenTables returns the newest state on disk. Close it after use.
func OpenTables(db *badger.DB, values *valuefile.Set) *Tables {
	release := values.Hold()
	return &Tables{Txn: db.NewTransaction(false), values: values, releaseValues: release}
}

// Close lets Badger and the value files drop what only this state has.
func (t *Tables) Close() {
	t.Txn.Discard()
	t.releaseValues()
}

// Read reads the value of a key and checks its checksum. It returns nil if there is none.
// The caller may keep the slice. A panic in Badger, or a memory fault in a damaged mapped file, becomes
// ErrCorrupt.
func (t *Tables) Read(key []byte) (value []byte, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	if t.mayBeCompressed() {
		return t.readCompressed(key)
	}
	item, err := badgerfix.Get(t.Txn, key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, damage.Classify(err)
	}
	return t.ValueOf(item, nil)
}

func (t *Tables) mayBeCompressed() bool { return t.Compressed != nil && t.Compressed.Load() }

// readCompressed is Read with an iterator, because Badger's Get hides its sources.
func (t *Tables) readCompressed(key []byte) ([]byte, error) {
	it := badgerfix.NewKeyIterator(t.Txn, key)
	defer it.Close()
	sources := badgerfix.SourcesOf(it)
	it.Rewind() // to the newest version
	if err := sources.ErrAfterSeek(); err != nil {
		return nil, damage.Classify(err)
	}
	if !it.Valid() || it.Item().IsDeletedOrExpired() {
		return nil, nil
	}
	return t.ValueOf(it.Item(), nil)
}

// newIterator returns an iterator, and the sources to check after each of its moves.
func (t *Tables) newIterator(o badger.IteratorOptions) (it *badger.Iterator, sources badgerfix.Sources) {
	it = badgerfix.NewIterator(t.Txn, o)
	if t.mayBeCompressed() {
		sources = badgerfix.SourcesOf(it)
	}
	return it, sources
}

// checkBlockAfter returns an error if the records after a key cannot be decompressed. A reverse seek passes through them,
// forgets that error, and then returns the block before them twice.
func (t *Tables) checkBlockAfter(key []byte) error {
	it, sources := t.newIterator(badger.IteratorOptions{AllVersions: true})
	defer it.Close()
	it.Seek(append(bytes.Clone(key), 0))
	return sources.ErrAfterSeek()
}

// ValueOf returns the checked value of an item of t.Txn, in buffer if that is large enough.
func (t *Tables) ValueOf(item *badger.Item, buffer []byte) ([]byte, error) {
	value, err := item.ValueCopy(buffer)
	if err != nil {
		return nil, damage.Classify(err)
	}
	if p, ok := valuefile.ParsePointer(value); ok {
		if value, err = t.values.Read(p, value); err != nil {
			return nil, err
		}
	}
	if _, err := codec.Unseal(item.Key(), value); err != nil {
		return nil, err
	}
	return value, nil
}

// EachStored calls fn with what Badger has for each key with a prefix: an unchecked value, or a pointer. The slices
// are valid within fn only.
func (t *Tables) EachStored(prefix []byte, fn func(key, stored []byte) error) error {
	c, err := newCursor(t, prefix, false)
	if err != nil {
		return err
	}
	defer c.close()
	c.asStored = true
	for err = c.begin(prefix); err == nil && c.inPrefix; err = c.next() {
		if err := fn(c.key, c.value); err != nil {
			return err
		}
	}
	return err
}

// cursor reads the records in Badger one after another and checks each one.
type cursor struct {
	tables   *Tables
	it       *badger.Iterator
	sources  badgerfix.Sources
	prefix   []byte
	reverse  bool
	asStored bool   // it neither follows pointers nor checks values
	key      []byte // of the current record; valid until the next move
	value    []byte
	inPrefix bool
}

// newCursor returns a cursor over Badger's records with a prefix. A panic in Badger becomes ErrCorrupt.
func newCursor(t *Tables, prefix []byte, reverse bool) (c *cursor, err error) {
	defer damage.Recover(&err)
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Reverse = reverse
	if !reverse { // Badger's prefix option does not fit a seek from behind the prefix
		o.Prefix = prefix
	}
	c = &cursor{tables: t, prefix: prefix, reverse: reverse}
	c.it, c.sources = t.newIterator(o)
	return c, nil
}

func (c *cursor) close() { c.it.Close() }

// begin moves to the first record from start on, in the direction of the cursor.
func (c *cursor) begin(start []byte) error {
	if err := c.seek(start); err != nil {
		return err
	}
	// A reverse scan of the prefix "a" starts at "b". If a record has exactly that key, step over it.
	standsOnStart := len(c.key) > 0 && bytes.Equal(c.key, start)
	if c.reverse && standsOnStart && !c.inPrefix {
		return c.next()
	}
	return nil
}

// seek moves to a key, or to the next one in the direction of the cursor. A panic or memory fault on a
// damaged table becomes an ErrCorrupt.
func (c *cursor) seek(key []byte) (err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	if c.reverse && c.tables.mayBeCompressed() {
		if err := c.tables.checkBlockAfter(key); err != nil {
			return damage.Classify(err)
		}
	}
	c.it.Seek(key)
	if err := c.sources.ErrAfterSeek(); err != nil {
		return damage.Classify(err)
	}
	return c.load()
}

// next moves to the next record. A panic or memory fault on a damaged table becomes an ErrCorrupt.
func (c *cursor) next() (err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	c.it.Next()
	if err := c.sources.ErrAfterNext(); err != nil {
		return damage.Classify(err)
	}
	return c.load()
}

// load reads the record at the iterator's position and checks it. It clears inPrefix after the last
// record with the prefix.
func (c *cursor) load() error {
	c.inPrefix = c.it.Valid()
	if !c.inPrefix {
		return nil
	}
	item := c.it.Item()
	c.key = item.Key()
	if !bytes.HasPrefix(c.key, c.prefix) {
		c.inPrefix = false
		return nil
	}
	var err error
	if c.asStored {
		c.value, err = item.ValueCopy(c.value)
		return damage.Classify(err)
	}
	c.value, err = c.tables.ValueOf(item, c.value)
	return err
}

// PrefixEnd returns the smallest key that sorts after all keys with a prefix, nil if there is none.
func PrefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i] != 0xff {
			end[i]++
			return end[:i+1]
		}
	}
	return nil
}
