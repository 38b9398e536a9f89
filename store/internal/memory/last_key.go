package memory

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

// ascending lists the kinds of records whose new keys often come after all existing ones: programs add
// many jobs with ascending IDs, and each of them gets a numbered change.
var ascending = [...][]byte{[]byte("jobs/"), []byte("changes/"), []byte("changed/")}

// askedBefore is how many keys of a kind are looked up in the tables before lastKey finds the last
// one. That takes as long as some lookups.
const askedBefore = 100

// lastKey knows the greatest key of one kind in Badger's tables.
type lastKey struct {
	asked atomic.Int64
	once  sync.Once
	key   []byte // empty if there is none
	known bool
}

// isAfterLast reports whether a key is known to come after the last one of its kind, so that a lookup
// in the tables would find nothing.
func (b *base) isAfterLast(key []byte) bool {
	for i, prefix := range ascending {
		if l := &b.last[i]; bytes.HasPrefix(key, prefix) && l.asked.Add(1) > askedBefore {
			l.once.Do(func() { l.find(b.txn, prefix) })
			return l.known && bytes.Compare(key, l.key) > 0
		}
	}
	return false
}

// find reads the last key with a prefix. If that fails, each key is looked up, and the lookup returns
// the error.
func (l *lastKey) find(txn *badger.Txn, prefix []byte) {
	c, err := newCursor(txn, prefix, true)
	if err != nil {
		return
	}
	defer c.close()
	if err := c.begin(PrefixEnd(prefix)); err != nil {
		return
	}
	if c.ok {
		l.key = bytes.Clone(c.key)
	}
	l.known = true
}
