// Package badgerfix works around faults of Badger, and has all code that relies on Badger's unexported fields.
// A program may build Chronos with a newer Badger, in which these fields have changed. A work-around then does
// nothing, and logs a warning. For what no field reveals, [Untested] tells whether the tests have run with this Badger.
//
// These are the faults, each with the test that shows it:
//
//   - If Badger cannot create the file of its next memtable, for lack of a descriptor or an inode, it goes on
//     without one: reads panic, and the next write ends the process. [Control.Next] keeps the full memtable
//     in use (TestLastDescriptorIsTaken in store).
//   - A compaction that cannot create a table drops its records, and reports success. A [Gate] makes it fail
//     (TestCompactionWithoutATable in store).
//   - Close creates and removes files by their paths, which may belong to another process if the directory
//     was replaced. [Control.Detach] prevents that (TestDisplacedDirectory in test/operation).
//   - No call pauses Badger's background work, which ends the process on a full disk. [Control.Pause] uses a
//     side effect of PrepareIncremental (TestQuiet in store). No warning is possible if that effect changes, so
//     only the test notices.
//   - Badger cannot open with its compactors paused. [Control.SetCompactors] adds them later
//     (TestLargeStateOpensOnTheReserve in store).
//   - A pool keeps eight buffers for new tables, however large they have grown. [Control.RemoveAllocPool] removes
//     it (TestBuffersOfTablesAreFreed in store).
//   - The size of a memtable also limits a transaction, so it cannot be small. [Control.Log] lets a small state have a
//     short file (TestShortLog in store), and [Control.LimitMemtables] bounds a table (TestLimitMemtables).
//   - Compression can only be chosen at Open, and then needs a cache. [Control.Compress] turns it on later (TestLargeStateIsCompressed in store).
//   - The size of tables is fixed, or grows with each level. [Control.SetTableSize] lets it grow only in a huge state
//     (TestTablesGrowOnlyWithTheirCount in store).
//   - Reads and compactions silently skip a block that cannot be decompressed. [SourcesOf] reveals that to a read
//     (TestReadsNoticeADamagedBlock in store), and [Control.HoldTables] lets the store check what a compaction has read
//     (TestCompactionOfADamagedTable in store).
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
	poolGone  bool  // RemoveAllocPool was called

	current reflect.Value // DB.mt
	queue   reflect.Value // DB.flushChan: full memtables that wait to become tables
}

// Of returns the Control of db. If db is on disk, it warns if [Control.Next] or [Control.Detach] cannot work.
func Of(db *badger.DB, log *slog.Logger) *Control { return inspect(db, reflect.ValueOf(db), log) }

func inspect(db *badger.DB, private reflect.Value, log *slog.Logger) *Control {
	c := &Control{db: db, private: private, log: log, size: db.Opts().MemTableSize, current: field(private, "mt"), queue: field(private, "flushChan")}
	if db.Opts().InMemory {
		return c
	}
	_, hasList := fieldAs[*skl.Skiplist](c.current, "sl")
	_, hasLog := fieldAs[memtableLog](c.current, "wal")
	hasWriteOffset := field(c.current, "wal", "writeAt").CanUint()
	hasQueue := c.queue.Kind() == reflect.Chan
	hasCompactors := field(private, "closers", "compactors").Kind() == reflect.Pointer
	c.keepsFull = c.require(hasList && hasWriteOffset && hasQueue, "the process may end when file descriptors or inodes run out")
	c.detaches = c.require(hasLog && hasCompactors, "Close may change the files of another process if the directory is replaced")
	return c
}

// require warns of the consequence unless the fields for a work-around were found. It returns found.
func (c *Control) require(found bool, consequence string) bool {
	if !found {
		c.log.Warn("chronos: cannot work around a fault of this version of Badger", "reason", consequence,
			"advice", "build with the version of Badger in the go.mod of Chronos, and report the version that you had")
	}
	return found
}

// field follows a path of field names from v, and returns the last field as a settable Value, even if it is
// unexported. It returns the zero Value if a field does not exist.
func field(v reflect.Value, names ...string) reflect.Value {
	for _, name := range names {
		v = reflect.Indirect(v)
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(name)
		if !v.IsValid() {
			return v
		}
		v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}
	return v
}

// fieldAs returns the value of a field as a T. ok is false unless the field is a non-nil pointer that is or
// implements T.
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
	if !c.keepsFull || c.list().Empty() {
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
// Badger then builds each table with a new allocator. Do not call it while Badger writes a table.
func (c *Control) RemoveAllocPool() {
	c.poolGone = true
	pool, ok := fieldAs[interface{ Release() }](c.private, "allocPool")
	if c.require(ok, "a pool of buffers takes more memory") {
		pool.Release()
		field(c.private, "allocPool").SetZero()
	}
}

// HasAllocPool reports whether RemoveAllocPool has yet to be called.
func (c *Control) HasAllocPool() bool { return !c.poolGone }

// StopSizeUpdates ends the goroutine that walks Badger's directory once a minute, for metrics that are off.
func (c *Control) StopSizeUpdates() {
	closer, ok := fieldAs[interface{ SignalAndWait() }](c.private, "closers", "updateSize")
	if c.require(ok, "simulated time is slow, for metrics") {
		closer.SignalAndWait() // Close does it again, which is harmless
	}
}

// SetCompactors takes the number of compactors from o, and the number of tables at which writes wait for them. Call it
// during a Pause, whose end starts the compactors.
func (c *Control) SetCompactors(o badger.Options) {
	count := field(c.private, "opt", "NumCompactors")
	stall := field(c.private, "opt", "NumLevelZeroTablesStall")
	if c.require(count.CanInt() && stall.CanInt(), "tables are not compacted until the next start") {
		count.SetInt(int64(o.NumCompactors))
		stall.SetInt(int64(o.NumLevelZeroTablesStall))
	}
}
