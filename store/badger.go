package store

import (
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"runtime/debug"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// These sizes are part of format version 1. Badger ends the process if it opens a log with a
// smaller memtable than the one that the log was written with (its issue 2002).
const (
	memTableSize = 16 << 20
	// maxValue is the largest value that Badger keeps in its tables. The store accepts no larger
	// ones, so the value log stays empty.
	maxValue         = 1 << 20
	valueLogFileSize = 2 << 20
	// batchBytes and batchCells are the limits of one Badger transaction: 15 % of the memtable, and
	// the nodes of a skip list that fit there.
	batchBytes = memTableSize * 15 / 100
	batchCells = batchBytes / 96
)

// badgerOptions returns options that use little memory. There are no caches, because Badger reads
// uncompressed blocks from mapped files. At most two memtables wait to be written, so that a bulk
// load becomes slower instead of larger. Compactions are large if the guard keeps enough space
// free.
func badgerOptions(dir string, o Options, log *slog.Logger) badger.Options {
	b := badger.DefaultOptions(dir)
	b.InMemory = o.InMemory
	b.SyncWrites = !o.NoSync // without it, crashes lose flushed writes, even with a sync before each snapshot
	b.MemTableSize = memTableSize
	if o.memTable > 0 {
		b.MemTableSize = o.memTable
	}
	b.NumMemtables = 2
	b.BaseTableSize = 1 << 20 // what a compaction holds in memory is a multiple of it
	b.NumLevelZeroTables = 2
	b.NumLevelZeroTablesStall = 4
	if o.largeCompactions {
		// Few large compactions take half the processor time at 10,000 executions a second, but
		// more disk space.
		b.BaseTableSize = 4 << 20
		b.BaseLevelSize = 64 << 20
		b.NumLevelZeroTables = 5
		b.NumLevelZeroTablesStall = 10
	}
	b.NumCompactors = 2
	if o.NoCompaction {
		b.NumCompactors = 0
		b.NumLevelZeroTablesStall = math.MaxInt // without compactors this wait would not end
	}
	b.ValueThreshold = maxValue
	b.ValueLogFileSize = valueLogFileSize
	b.Compression = options.None
	b.BlockCacheSize = 0
	b.IndexCacheSize = 0
	b.NumVersionsToKeep = 1
	b.DetectConflicts = false
	b.MetricsEnabled = false
	b.VerifyValueChecksum = false
	b.ChecksumVerificationMode = options.NoVerification
	b.BypassLockGuard = true // the store locks state/LOCK, for all generations
	b.Logger = badgerLog{log}
	return b
}

// openBadger opens Badger. Damaged files can make it panic, also by a fault on a mapped page; that
// is returned as ErrCorrupt.
func openBadger(dir string, o Options, log *slog.Logger) (db *badger.DB, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	db, err = badger.Open(badgerOptions(dir, o, log))
	if err != nil {
		return nil, damage.Classify(fmt.Errorf("opening Badger in %q: %w", dir, err))
	}
	if o.NoCompaction && o.InMemory {
		removeAllocPool(db)
	}
	return db, nil
}

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct{ log *slog.Logger }

func (l badgerLog) Errorf(f string, a ...any) {
	l.log.Error("chronos: Badger failed", "error", badgerText(f, a))
}
func (l badgerLog) Warningf(f string, a ...any) {
	l.log.Warn("chronos: Badger warns", "reason", badgerText(f, a))
}
func (l badgerLog) Infof(f string, a ...any) {
	l.log.Debug("chronos: Badger reports", "reason", badgerText(f, a))
}
func (l badgerLog) Debugf(string, ...any) {}

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}

// removeAllocPool removes Badger's pool of allocators, and ends the goroutine that checks the pool
// every two seconds. Those checks take two thirds of the time of a simulated year. Badger has no
// option for this, but accepts a nil pool and then builds each table with a new allocator. It works
// only for a database in memory, because one on disk is already writing tables. If Badger renames
// the field, simulations are slower and a test fails.
func removeAllocPool(db *badger.DB) bool {
	f := reflect.ValueOf(db).Elem().FieldByName("allocPool")
	if !f.IsValid() || f.Kind() != reflect.Pointer || f.IsNil() {
		return false
	}
	pool := reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
	release := pool.MethodByName("Release")
	if !release.IsValid() {
		return false
	}
	release.Call(nil)
	pool.SetZero()
	return true
}
