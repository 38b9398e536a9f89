package memory

import (
	"bytes"
	"errors"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Read reads the value of a key from Badger and checks its checksum. It returns nil if there is none.
// The caller may keep the slice. A panic in Badger, or a memory fault in a damaged mapped file, becomes
// ErrCorrupt.
func Read(txn *badger.Txn, key []byte) (value []byte, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	item, err := badgerfix.Get(txn, key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, damage.Classify(err)
	}
	value, err = item.ValueCopy(nil)
	if err != nil {
		return nil, damage.Classify(err)
	}
	if _, err = codec.Unseal(key, value); err != nil {
		return nil, err
	}
	return value, nil
}

// cursor reads the records in Badger one after another and checks each one.
type cursor struct {
	it       *badger.Iterator
	prefix   []byte
	reverse  bool
	key      []byte // of the current record; valid until the next move
	value    []byte
	inPrefix bool
}

// newCursor returns a cursor over Badger's records with a prefix. A panic in Badger becomes ErrCorrupt.
func newCursor(txn *badger.Txn, prefix []byte, reverse bool) (c *cursor, err error) {
	defer damage.Recover(&err)
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Reverse = reverse
	if !reverse { // Badger's prefix option does not fit a seek from behind the prefix
		o.Prefix = prefix
	}
	return &cursor{it: badgerfix.NewIterator(txn, o), prefix: prefix, reverse: reverse}, nil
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
	c.it.Seek(key)
	return c.load()
}

// next moves to the next record. A panic or memory fault on a damaged table becomes an ErrCorrupt.
func (c *cursor) next() (err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	c.it.Next()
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
	if c.value, err = item.ValueCopy(c.value); err != nil {
		return damage.Classify(err)
	}
	_, err = codec.Unseal(c.key, c.value)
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
