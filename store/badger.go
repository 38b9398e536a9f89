package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// These sizes are part of format version 1. Badger ends the process if it opens a log with a
// smaller memtable than the one that the log was written with (its issue 2002).
const (
	memTableSize = 16 << 20 // the largest; see memTableSizeFor
	// maxValue is the largest value that Badger keeps in its tables. The store accepts no larger
	// ones, so the value log stays empty.
	maxValue         = 1 << 20
	valueLogFileSize = 2 << 20
	// batchBytes and batchRecords are the limits of one Badger transaction with that memtable: 15 % of it, and
	// the nodes of a skip list that fit there.
	batchBytes   = memTableSize * 15 / 100
	batchRecords = batchBytes / 96
)

// usualQuarters is the usual size of a memtable, in quarters of memTableSize. Badger builds a table in a buffer
// that grows from 2 to 6, 14 and then 30 MiB. The table of a usual memtable fits into 14 MiB, unless it has many records
// of a few KiB, as a backlog does.
const usualQuarters = 3

// The memtable of a lean store.
const (
	leanQuarters = 2       // with less, a transaction would not take the largest value
	leanMemtable = 6 << 20 // the size at which it counts as full
)

// leanTable is the size of a table that fits into the first buffer of its builder, which has 2 MiB. One of 1 MiB takes
// 6 MiB. Smaller tables make the deadlock more likely that pacer.pace describes.
const leanTable = 704 << 10

// memtableQuarters returns the size of a new memtable, in quarters of memTableSize.
func (o Options) memtableQuarters() int {
	if o.lean {
		return leanQuarters
	}
	return usualQuarters
}

// memTableSizeFor returns the size of the memtable for a Badger in dir.
func memTableSizeFor(dir string, o Options) int64 {
	size := memTableSize / 4 * int64(o.memtableQuarters())
	switch {
	case o.Temporary && !o.InMemory:
		return memTableSize / 2 // one part of a large flush still fits into a transaction
	case !o.InMemory && hasLargeMemtableLog(dir, size): // the log may have been written with the largest size
		return memTableSize
	}
	return size
}

// fitsOneTransaction reports whether one Badger transaction takes this number of changes and bytes.
func (o Options) fitsOneTransaction(changes, size int) bool {
	quarters := o.memtableQuarters()
	return changes < MaxCells/4*quarters && size < MaxBytes/4*quarters
}

// badgerOptions returns options that use little memory. There are no caches, because Badger reads
// its blocks from mapped files, and only a large state has compressed ones (compression.go). At most one
// memtable waits to be written, so that a bulk load becomes slower instead of larger. Badger's checks for
// conflicts and damage are off: the store has one writer at a time, and a checksum in each record.
func badgerOptions(dir string, o Options, log *slog.Logger) badger.Options {
	b := badger.DefaultOptions(dir)
	b.InMemory = o.InMemory
	b.SyncWrites = !o.NoSync // without it, crashes lose flushed writes, even with a sync before each snapshot
	b.MemTableSize = memTableSizeFor(dir, o)
	b.BlockSize = 8 << 10 // with 4 KiB, the unused ends of blocks take a sixth of a buffer, and a table does not fit
	b.NumMemtables = 1
	// A compaction fills up to 13 tables at once, and the next waits with 5, in buffers of several times their size. So the tables
	// are small, and equally so on all levels, or a longer history would need more memory. See also table_count.go.
	b.BaseTableSize = 1 << 20
	if o.lean {
		b.BaseTableSize = leanTable
	}
	b.TableSizeMultiplier = 1
	b.NumLevelZeroTables = 2
	b.NumLevelZeroTablesStall = crowdedLevelZero - 1
	if o.InMemory {
		// Few large compactions take less processor time, and here the memory grows with the state anyway.
		b.BaseLevelSize = 64 << 20
		b.NumLevelZeroTables = 5
		// Writes wait before enough tables arrive during a compaction for a second one to merge them within level 0.
		// That merge could drop the deletion of a record which the first compaction is still moving down.
		b.NumLevelZeroTablesStall = b.NumLevelZeroTables + crowdedLevelZero - 1
		b.TableSizeMultiplier = 2
	}
	b.NumCompactors = 2
	if o.NoCompaction || o.Copied || o.defersCompactions() || (o.Temporary && !o.InMemory) {
		b.NumCompactors = 0
		b.NumLevelZeroTablesStall = math.MaxInt // without compactors this wait would not end
	}
	if o.simulated() {
		b.BaseTableSize = 64 << 10 // without compactors, it only sets the first buffer for a table
	}
	if Narrow && o.InMemory {
		avoidOverflowInMemory(&b)
	} else if Narrow {
		avoidOverflow(&b)
	}
	b.ValueThreshold = maxValue // no record is larger, so the value log stays empty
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
	b.Logger = &badgerLog{log: log, pacer: newPacer()}
	return b
}

// defersCompactions reports whether Badger gets its compactors only when there is free space. One compaction of a large
// state writes more than the reserve holds.
func (o Options) defersCompactions() bool { return o.onFullDisk && o.untested == "" }

// openBadger opens Badger. Damaged files can make it panic, also by a fault on a mapped page; that
// is returned as ErrCorrupt.
func openBadger(dir string, o Options, log *slog.Logger) (db *badger.DB, fix *badgerfix.Control, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	if err := checkBuilder(dir, o, log); err != nil {
		return nil, nil, err
	}
	// Badger writes the memtables that it finds to tables, in the background and with its pool.
	idle := o.NoCompaction && (o.InMemory || !hasMemtableLog(dir))
	if !o.InMemory {
		prepareDiscard(dir, o)
	}
	db, err = openUncrowded(badgerOptions(dir, o, log))
	if err == nil && db.Opts().MemTableSize == memTableSize && !o.NoCompaction {
		// Close turns the log into a table. Otherwise a process that has run out of memory would need more than before.
		if err = db.Close(); err == nil {
			db, err = openUncrowded(badgerOptions(dir, o, log))
		}
	}
	if err != nil {
		return nil, nil, damage.Classify(fmt.Errorf("opening Badger in %q: %w", dir, err))
	}
	fix = badgerfix.Of(db, log)
	if o.lean {
		fix.LimitMemtables(leanMemtable)
	}
	if Narrow && !o.InMemory && !fix.LimitMemtables(narrowMemtable) {
		return nil, nil, errors.Join(errUnboundedTables, db.Close())
	}
	// Only tests set NoCompaction. Two tickers of Badger slow them down in simulated time.
	if idle {
		fix.RemoveAllocPool()
	}
	if o.NoCompaction {
		fix.StopSizeUpdates()
	}
	return db, fix, nil
}

// smallFiles is more than a start or a stop writes beside its tables.
const smallFiles = 1 << 20

// bytesNeededToOpen returns how much Badger may write between its start in dir and a pause: a table for each memtable
// log, an interrupted flush, and a compaction. Call it after the logs have been cut to their last entry.
func bytesNeededToOpen(dir string, o Options, unclean bool) int64 {
	compactionMax := int64(80 << 20) // see GuardOptions.Floor
	if o.hasLargeFloor {
		compactionMax *= 3
	}
	if o.defersCompactions() {
		compactionMax = 0
	}
	sizes := map[string]int64{}
	entries, _ := os.ReadDir(dir) // Badger reports the error
	for _, e := range entries {
		sizes[filepath.Ext(e.Name())] += disk.Usage(filepath.Join(dir, e.Name()))
	}
	flushed := sizes[".mem"] / 4 * 5
	if unclean { // to a log, and from there to a table
		flushed += 3 * max(disk.Usage(filepath.Join(dir, redo.FirstName)), disk.Usage(filepath.Join(dir, redo.SecondName)))
	}
	return smallFiles + pauseRecord + flushed + min(flushed+sizes[".sst"], compactionMax)
}

// hasMemtableLog reports whether dir may have the log of a memtable, as it does after a crash.
func hasMemtableLog(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".mem") })
}

// hasLargeMemtableLog reports whether dir has a log that a memtable of that size may not take. A record takes less than
// four times as much in a memtable as in its log.
func hasLargeMemtableLog(dir string, size int64) bool {
	return slices.ContainsFunc(lengthsOf(dir, ".mem"), func(length int64) bool { return 4*length > size })
}
