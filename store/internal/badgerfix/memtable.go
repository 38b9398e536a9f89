package badgerfix

import (
	"os"
	"reflect"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
)

// changing is locked while a database may be without a memtable. All databases share it, because a transaction
// does not reveal its database. That costs little: a database locks it for one small write in each memtable.
var changing sync.RWMutex

// Get calls txn.Get, but waits while [Control.Next] replaces a memtable.
func Get(txn *badger.Txn, key []byte) (*badger.Item, error) {
	changing.RLock()
	defer changing.RUnlock()
	return txn.Get(key)
}

// NewIterator calls txn.NewIterator, but waits while [Control.Next] replaces a memtable.
func NewIterator(txn *badger.Txn, o badger.IteratorOptions) *badger.Iterator {
	changing.RLock()
	defer changing.RUnlock()
	return txn.NewIterator(o)
}

// NewKeyIterator calls txn.NewKeyIterator, but waits while [Control.Next] replaces a memtable.
func NewKeyIterator(txn *badger.Txn, key []byte) *badger.Iterator {
	changing.RLock()
	defer changing.RUnlock()
	return txn.NewKeyIterator(key, badger.IteratorOptions{})
}

func (c *Control) list() *skl.Skiplist { return field(c.current, "sl").Interface().(*skl.Skiplist) }

// Full reports whether the next write would begin another memtable. It is false if Next cannot be applied.
func (c *Control) Full() bool {
	if !c.keepsFull {
		return false
	}
	logSize := int64(field(c.current, "wal", "writeAt").Uint())
	return max(c.list().MemSize(), logSize) >= c.size
}

// Log returns the file of the current memtable, and how many of its bytes are written. The file is nil if it cannot be
// found, or if Badger may begin another without Next.
func (c *Control) Log() (file *os.File, used int64) {
	file, found := fieldAs[*os.File](c.current, "wal", "MmapFile", "Fd")
	if !found || !c.keepsFull {
		return nil, 0
	}
	return file, int64(field(c.current, "wal", "writeAt").Uint())
}

// LimitMemtables lets each memtable count as full at a size below Badger's own, and reports whether it could.
func (c *Control) LimitMemtables(size int64) bool {
	if !c.keepsFull || !c.sizeOfCurrent().CanInt() {
		return false
	}
	c.size = size
	return true
}

func (c *Control) sizeOfCurrent() reflect.Value { return field(c.current, "opt", "MemTableSize") }

// QueueFull reports whether Next would wait until Badger has written an earlier memtable.
func (c *Control) QueueFull() bool { return c.keepsFull && c.queue.Len() == c.queue.Cap() }

// unusedKey is not the key of any record.
var unusedKey = []byte("meta/unused")

// Next makes Badger replace its full memtable, by a write that changes nothing. If that fails, the full
// memtable stays in use, and Next may be called again. Badger then writes the memtable to two tables, which
// does no harm: both have the same versions of the same keys.
func (c *Control) Next() error {
	changing.Lock()
	defer changing.Unlock()
	if size := c.sizeOfCurrent(); size.CanInt() && size.Int() > c.size { // see LimitMemtables
		size.SetInt(c.size)
	}
	full := reflect.ValueOf(c.current.Interface())
	list := c.list()
	list.IncrRef() // or Badger would drop it when it has become a table
	err := c.db.Update(func(w *badger.Txn) error { return w.Delete(unusedKey) })
	if c.current.IsNil() {
		c.current.Set(full)
		return err
	}
	list.DecrRef()
	return err
}

// memtableLog is the file of a memtable.
type memtableLog interface{ Close(size int64) error }

// Detach keeps DB.Close from creating or removing files: the memtable stays in its log, as after a crash,
// and no compaction starts again. Badger's background work must be stopped, and Close must follow.
func (c *Control) Detach() {
	if !c.detaches {
		return
	}
	const keepSize = -1
	if log, ok := fieldAs[memtableLog](c.current, "wal"); ok {
		_ = log.Close(keepSize)
	}
	c.current.SetZero()
	field(c.private, "closers", "compactors").SetZero()
}
