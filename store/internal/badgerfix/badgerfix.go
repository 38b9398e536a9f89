// Package badgerfix has all that relies on Badger's private parts. A program may build Chronos with a newer
// Badger, in which they have changed. A work-around then does nothing, and logs a warning.
//
// These are the faults, each with the test that shows it:
//
//   - If Badger cannot create the file of its next memtable, for lack of a descriptor or an inode, it goes on
//     without one: reads panic, and the next write ends the process. [Control.Next] keeps the full memtable
//     in use (TestLastDescriptorIsTaken in store).
//   - Close creates and removes files by their paths, which may belong to another process if the directory
//     was replaced. [Control.Detach] prevents that (TestDisplacedDirectory in test/operation).
//   - No call pauses the background work, which ends the process on a full disk. [Control.Pause] uses one that
//     is meant to fail (TestQuiet in store). That call is exported, so only this test notices if it changes.
//   - Two tickers have no option that turns them off, and take most of the time of a simulated year.
//     [Control.RemoveAllocPool] and [Control.StopSizeUpdates] end them (TestRest, TestRestOnDisk in store).
package badgerfix

import (
	"errors"
	"log/slog"
	"reflect"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
)

// Control applies the work-arounds to one Badger. Nothing else may write to that Badger during a call.
type Control struct {
	db      *badger.DB
	private reflect.Value // db, for its fields
	log     *slog.Logger

	size      int64 // of a full memtable
	keepsFull bool  // Next can be applied
	detaches  bool  // Detach can be applied

	current reflect.Value // DB.mt
	queue   reflect.Value // DB.flushChan: full memtables that wait to become tables
}

// Of returns the Control of db. It warns of each work-around for files that it cannot apply.
func Of(db *badger.DB, log *slog.Logger) *Control { return inspect(db, reflect.ValueOf(db), log) }

func inspect(db *badger.DB, private reflect.Value, log *slog.Logger) *Control {
	c := &Control{db: db, private: private, log: log, size: db.Opts().MemTableSize, current: field(private, "mt"), queue: field(private, "flushChan")}
	if db.Opts().InMemory {
		return c
	}
	_, hasList := fieldAs[*skl.Skiplist](c.current, "sl")
	_, hasLog := fieldAs[memtableLog](c.current, "wal")
	c.keepsFull = c.require(hasList && field(c.current, "wal", "writeAt").CanUint() && c.queue.Kind() == reflect.Chan,
		"the process may end when file descriptors or inodes run out")
	c.detaches = c.require(hasLog && field(private, "closers", "compactors").Kind() == reflect.Pointer,
		"Close may change the files of another process if the directory is replaced")
	return c
}

// require returns found, which says whether Badger has the fields of a work-around. If not, it logs what follows.
func (c *Control) require(found bool, consequence string) bool {
	if !found {
		c.log.Warn("chronos: cannot work around a fault of this version of Badger", "reason", consequence)
	}
	return found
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

// fieldAs returns the value of a field, if it exists and is a pointer to something of the type T.
func fieldAs[T any](v reflect.Value, names ...string) (value T, ok bool) {
	if f := field(v, names...); f.Kind() == reflect.Pointer && !f.IsNil() {
		return reflect.TypeAssert[T](f)
	}
	return value, false
}

// Pause stops Badger's flushes and compactions until the result is canceled. write must write to Badger.
//
// PrepareIncremental has three steps: it stops the background work, fails if the memtable has data, and may then
// compact all tables. Only the first step is wanted. So Pause makes the second fail, and ignores that error.
func (c *Control) Pause(write func() error) (*badger.StreamWriter, error) {
	if !c.Full() { // a full one has data, and a write would need a new file
		if err := write(); err != nil {
			return nil, err
		}
	}
	w := c.db.NewStreamWriter()
	if err := w.PrepareIncremental(); errors.Is(err, badger.ErrBlockedWrites) {
		return nil, err // the first step has failed
	}
	return w, nil
}

// RemoveAllocPool removes Badger's pool of allocators, and ends the goroutine that checks it every two seconds.
// Badger then builds each table with a new allocator. It must not be writing a table.
func (c *Control) RemoveAllocPool() {
	if pool, ok := fieldAs[interface{ Release() }](c.private, "allocPool"); c.require(ok, "simulated time is slow, for a pool of allocators") {
		pool.Release()
		field(c.private, "allocPool").SetZero()
	}
}

// StopSizeUpdates ends the goroutine that walks Badger's directory once a minute, for metrics that are off.
func (c *Control) StopSizeUpdates() {
	if closer, ok := fieldAs[interface{ SignalAndWait() }](c.private, "closers", "updateSize"); c.require(ok, "simulated time is slow, for metrics") {
		closer.SignalAndWait() // Close does it again, which is harmless
	}
}
