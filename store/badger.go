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
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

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
// that grows from 2 to 6, 14 and then 30 MiB. The table of a usual memtable fits into 14 MiB.
const usualQuarters = 3

// memTableSizeFor returns the size of the memtable for a Badger in dir.
func memTableSizeFor(dir string, o Options) int64 {
	switch {
	case o.Temporary && !o.InMemory:
		return memTableSize / 2 // one part of a large flush still fits into a transaction
	case !o.InMemory && hasMemtableLog(dir): // the log may have been written with the largest size
		return memTableSize
	}
	return memTableSize / 4 * usualQuarters
}

// fitsOneTransaction reports whether one Badger transaction takes this number of changes and bytes, with the
// usual memtable.
func fitsOneTransaction(changes, size int) bool {
	return changes < MaxCells/4*usualQuarters && size < MaxBytes/4*usualQuarters
}

// badgerOptions returns options that use little memory. There are no caches, because Badger reads
// uncompressed blocks from mapped files. At most one memtable waits to be written, so that a bulk load
// becomes slower instead of larger. Badger's checks for conflicts and damage are off: the store has one
// writer at a time, and a checksum in each record.
func badgerOptions(dir string, o Options, log *slog.Logger) badger.Options {
	b := badger.DefaultOptions(dir)
	b.InMemory = o.InMemory
	b.SyncWrites = !o.NoSync // without it, crashes lose flushed writes, even with a sync before each snapshot
	b.MemTableSize = memTableSizeFor(dir, o)
	b.BlockSize = 8 << 10 // with 4 KiB, the unused ends of blocks take a sixth of a buffer, and a table does not fit
	b.NumMemtables = 1
	b.BaseTableSize = 1 << 20 // what a compaction holds in memory is a multiple of it
	b.TableSizeMultiplier = 1
	b.NumLevelZeroTables = 2
	b.NumLevelZeroTablesStall = 3 // from four tables on, Badger merges within level 0, in a buffer of 256 MiB
	if o.largeCompactions {
		// Few large compactions take half the processor time at 10,000 executions a second, but
		// more disk space.
		b.BaseLevelSize = 64 << 20
		b.NumLevelZeroTables = 5
		b.NumLevelZeroTablesStall = 10
		b.TableSizeMultiplier = 2 // the state may be large here, and each table needs a file descriptor
	}
	b.NumCompactors = 2
	if o.NoCompaction || (o.Temporary && !o.InMemory) {
		b.NumCompactors = 0
		b.NumLevelZeroTablesStall = math.MaxInt // without compactors this wait would not end
	}
	if o.simulated() {
		b.BaseTableSize = 64 << 10 // without compactors, it only sets the first buffer for a table
	}
	if Narrow {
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
	b.Logger = badgerLog{log}
	return b
}

// openBadger opens Badger. Damaged files can make it panic, also by a fault on a mapped page; that
// is returned as ErrCorrupt.
func openBadger(dir string, o Options, log *slog.Logger) (db *badger.DB, fix *badgerfix.Control, err error) {
	defer damage.Recover(&err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	// Badger writes the memtables that it finds to tables, in the background and with its pool.
	idle := o.NoCompaction && (o.InMemory || !hasMemtableLog(dir))
	db, err = badger.Open(badgerOptions(dir, o, log))
	if err != nil {
		return nil, nil, damage.Classify(fmt.Errorf("opening Badger in %q: %w", dir, err))
	}
	fix = badgerfix.Of(db, log)
	// Only tests run without compaction. Two tickers of Badger slow them down in simulated time.
	if idle {
		fix.RemoveAllocPool()
	}
	if o.NoCompaction {
		fix.StopSizeUpdates()
	}
	return db, fix, nil
}

// bytesNeededToOpen returns how much Badger may write between its start in dir and a pause: a table for each memtable
// log, an interrupted flush, and a compaction. Call it after the logs have been cut to their last entry.
func bytesNeededToOpen(dir string, o Options, unclean bool) int64 {
	const smallFiles = 2 << 20
	compactionMax := int64(80 << 20) // see GuardOptions.Floor
	if o.largeCompactions {
		compactionMax *= 3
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
	return smallFiles + flushed + min(flushed+sizes[".sst"], compactionMax)
}

// hasMemtableLog reports whether dir may have the log of a memtable, as it does after a crash.
func hasMemtableLog(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".mem") })
}

// badgerLog passes Badger's messages to slog. Reports of progress have the level Debug.
type badgerLog struct{ log *slog.Logger }

func (l badgerLog) Errorf(f string, a ...any) {
	l.log.Error("chronos: Badger failed", "error", badgerText(f, a),
		"advice", "check whether the disk is full or failing")
}
func (l badgerLog) Warningf(f string, a ...any) {
	l.log.Warn("chronos: Badger warns", "reason", badgerText(f, a),
		"advice", "if this repeats, check whether the disk is full or failing")
}
func (l badgerLog) Infof(f string, a ...any) {
	l.log.Debug("chronos: Badger reports", "reason", badgerText(f, a))
}
func (l badgerLog) Debugf(string, ...any) {}

// badgerText formats a message of Badger, without its final newline.
func badgerText(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}

// memAllocate is the maximum size of a .mem file: Badger starts the next one after the transaction
// that exceeds memTableSize.
const memAllocate = memTableSize + batchBytes + batchRecords*32

// logSpace allocates disk blocks for the logs that Badger writes through memory maps. Badger
// creates them sparse, and on a full disk a write to a page without a block raises a signal that
// ends the process.
type logSpace struct {
	dir    string
	sparse bool // in tests: see Options.sparseLogs
	// isDeferred is set from a start on a full disk until there is free space. An allocation would take the last blocks.
	isDeferred atomic.Bool

	mu            sync.Mutex
	nextLogNumber int    // number of the next .mem file
	unallocated   string // a .mem file that could not be allocated yet
	memtableBytes int64  // bytes in the newest .mem file
}

// newLogSpace allocates disk space for the logs that Badger has created when it opened. Badger maps
// them into memory, and on a full disk a write to such a page would end the process. It ignores
// errors, so that a store opens on a full disk; checkSpace tries again before the first write.
func newLogSpace(dir string, sparse, onFullDisk bool) *logSpace {
	m := &logSpace{dir: dir, sparse: sparse}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return m
	}
	for _, e := range entries {
		path := filepath.Join(m.dir, e.Name())
		if digits, ok := strings.CutSuffix(e.Name(), ".mem"); ok {
			if n, err := strconv.Atoi(digits); err == nil && n >= m.nextLogNumber {
				m.nextLogNumber = n + 1
			}
		} else if strings.HasSuffix(e.Name(), ".vlog") {
			_ = disk.Allocate(path, 1<<16) // the header; there are no values in it
		}
	}
	newest := m.path(m.nextLogNumber - 1) // the memtable log to which Badger writes
	if onFullDisk && !sparse {
		_ = disk.Allocate(newest, 1<<16) // for the record of a pause
		m.unallocated = newest
		m.isDeferred.Store(true)
	} else {
		m.tryAllocate(newest)
	}
	return m
}

// path returns the path of Badger's memtable log with the number n.
func (m *logSpace) path(n int) string { return filepath.Join(m.dir, fmt.Sprintf("%05d.mem", n)) }

// allocateAfterWrite allocates disk space for each log file that Badger has begun since the last call,
// and makes its name durable. Badger maps these files, and on a full disk a write to an unallocated page
// would end the process. size is what was just written; the sum tells Close how much space it needs.
func (m *logSpace) allocateAfterWrite(size int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memtableBytes += int64(size)
	for {
		path := m.path(m.nextLogNumber)
		if _, err := os.Stat(path); err != nil { // Badger has begun no further log
			return nil
		}
		m.tryAllocate(path)
		if err := disk.SyncDir(m.dir); err != nil {
			return err // the next call tries again
		}
		m.memtableBytes = int64(size) // the new log holds at most this write
		m.nextLogNumber++
	}
}

// prepareNewLogs is allocateAfterWrite for a log that Badger has just begun, before the write that fills it.
func (m *logSpace) prepareNewLogs() error {
	if err := m.allocateAfterWrite(0); err != nil || m.isDeferred.Load() {
		return err
	}
	if err := m.retryAllocation(); disk.LacksDescriptors(err) {
		return err
	}
	return nil // checkSpace reports a full disk, except to Close, which may use the space that is kept free
}

// tryAllocate allocates disk blocks for a memtable log. On a full disk the path stays in m.unallocated,
// for retryAllocation before the next write.
func (m *logSpace) tryAllocate(path string) {
	if m.sparse {
		return
	}
	m.unallocated = path
	_ = m.allocate()
}

// retryAllocation tries again to allocate disk blocks for Badger's newest log, if there was too little
// free space before.
func (m *logSpace) retryAllocation() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isDeferred.Store(false)
	return m.allocate()
}

// allocate allocates disk blocks for the memtable log that still lacks them, if there is one. It
// returns ErrDiskFull if the disk has too little free space.
func (m *logSpace) allocate() error {
	if m.unallocated == "" {
		return nil
	}
	err := disk.Allocate(m.unallocated, memAllocate)
	if disk.LacksDescriptors(err) {
		return err
	}
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: no room for %d bytes of %q", ErrDiskFull, memAllocate, m.unallocated)
	}
	m.unallocated = "" // allocated, or the file system does not support it and the space that is kept free has to suffice
	return nil
}

// bytesNeededToClose returns how much Badger writes at most when it is closed: its memtable, and the
// one before if Badger is still writing it.
func (m *logSpace) bytesNeededToClose() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	margin := m.memtableBytes/4 + 1<<20
	need := m.memtableBytes + margin
	if m.previousMemtableUnflushed() {
		need += memTableSize
	}
	return need
}

// previousMemtableUnflushed reports whether Badger has yet to write the memtable before the current one.
// Each memtable has a numbered log file, which exists until then. The caller holds m.mu.
func (m *logSpace) previousMemtableUnflushed() bool {
	previous := m.nextLogNumber - 2 // the current one is nextLogNumber-1
	_, err := os.Stat(m.path(previous))
	return err == nil
}
