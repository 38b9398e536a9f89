// Package badgerfix controls the moments at which Badger creates or removes the file of a memtable.
//
// A write that finds the memtable full begins the next one. If Badger cannot create its file, for lack
// of a descriptor or an inode, it goes on without a memtable: reads panic, and the next write ends the
// process. Badger has no call to repair that, so this package sets its unexported fields. If Badger
// renames them, the package does nothing, and its tests fail.
package badgerfix

import (
	"reflect"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
)

// changing is locked while a database may be without a memtable. All databases share it, because a
// transaction does not tell to which it belongs. Each locks it for one small write in 16 MiB.
var changing sync.RWMutex

// Get is txn.Get, for a database whose memtable may change meanwhile.
func Get(txn *badger.Txn, key []byte) (*badger.Item, error) {
	changing.RLock()
	defer changing.RUnlock()
	return txn.Get(key)
}

// NewIterator is txn.NewIterator, for a database whose memtable may change meanwhile.
func NewIterator(txn *badger.Txn, o badger.IteratorOptions) *badger.Iterator {
	changing.RLock()
	defer changing.RUnlock()
	return txn.NewIterator(o)
}

// Control reaches the memtable of one Badger on disk. Nothing else may write to that Badger during a call.
// The methods of a nil Control report that nothing is full, and do nothing.
type Control struct {
	db   *badger.DB
	size int64

	current    reflect.Value // DB.mt
	queue      reflect.Value // DB.flushChan: full memtables that wait to become tables
	compactors reflect.Value // DB.closers.compactors
}

// Of returns the Control of db, or nil if db is in memory or Badger's fields are not as expected.
func Of(db *badger.DB) *Control {
	v := reflect.ValueOf(db)
	c := &Control{
		db: db, size: db.Opts().MemTableSize,
		current: field(v, "mt"), queue: field(v, "flushChan"), compactors: field(v, "closers", "compactors"),
	}
	list, written := field(c.current, "sl"), field(c.current, "wal", "writeAt")
	if !list.IsValid() || list.Type() != reflect.TypeFor[*skl.Skiplist]() || !written.CanUint() ||
		c.queue.Kind() != reflect.Chan || c.compactors.Kind() != reflect.Pointer {
		return nil
	}
	return c
}

// field follows the names of fields from v, and returns the last field so that it can be set. It returns
// the zero Value if one does not exist.
func field(v reflect.Value, names ...string) reflect.Value {
	for _, name := range names {
		if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		if v = v.FieldByName(name); !v.IsValid() {
			return v
		}
		v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}
	return v
}

func (c *Control) list() *skl.Skiplist { return field(c.current, "sl").Interface().(*skl.Skiplist) }

// Full reports whether the next write would begin another memtable.
func (c *Control) Full() bool {
	return c != nil && max(c.list().MemSize(), int64(field(c.current, "wal", "writeAt").Uint())) >= c.size
}

// QueueFull reports whether Next would wait until Badger has written an earlier memtable.
func (c *Control) QueueFull() bool { return c != nil && c.queue.Len() == c.queue.Cap() }

// unusedKey is not the key of any record.
var unusedKey = []byte("meta/unused")

// Next replaces a full memtable, with a write that changes nothing. If that fails, the full one stays
// in use, and Next may be called again. Badger then writes it to a table twice, which does no harm:
// both have the same versions of the same keys.
func (c *Control) Next() error {
	changing.Lock()
	defer changing.Unlock()
	full, list := reflect.ValueOf(c.current.Interface()), c.list()
	list.IncrRef() // or Badger would drop it when it has become a table
	err := c.db.Update(func(w *badger.Txn) error { return w.Delete(unusedKey) })
	if c.current.IsNil() {
		c.current.Set(full)
		return err
	}
	list.DecrRef()
	return err
}

// Detach keeps DB.Close from creating or removing files: the memtable stays in its log, as after a crash,
// and no compaction starts again. Badger's background work must be stopped, and Close must follow.
func (c *Control) Detach() {
	if c == nil {
		return
	}
	if log, ok := field(c.current, "wal").Interface().(interface{ Close(size int64) error }); ok {
		const keepSize = -1
		_ = log.Close(keepSize)
	}
	c.current.SetZero()
	c.compactors.SetZero()
}
