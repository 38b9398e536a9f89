package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
)

// memAllocate is the maximum size of a .mem file: Badger starts the next one after the transaction
// that exceeds memTableSize.
const memAllocate = memTableSize + batchBytes + batchRecords*32

// pauseRecord is what a start on a full disk allocates of that file, for the record of a pause.
const pauseRecord = 1 << 16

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
	shortLength   int64  // of the newest .mem file, if it is short; else 0
}

// newLogSpace allocates disk space for the logs that Badger has created when it opened. Badger maps
// them into memory, and on a full disk a write to such a page would end the process. It ignores
// errors, so that a store opens on a full disk; checkSpace tries again before the first write.
func newLogSpace(dir string, fix *badgerfix.Control, o Options) *logSpace {
	m := &logSpace{dir: dir, sparse: o.sparseLogs || o.simulated()}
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
			prepareValueLog(path, o)
		}
	}
	newest := m.path(m.nextLogNumber - 1) // the memtable log to which Badger writes
	if o.onFullDisk && !m.sparse {
		_ = disk.Allocate(newest, pauseRecord)
		m.unallocated = newest
		m.isDeferred.Store(true)
	} else if m.sparse || !o.mayShortenFiles() || !m.shorten(fix) {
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
		m.shortLength = 0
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
	margin := m.memtableBytes/4 + smallFiles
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
