package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/chronos-go/chronos/internal/disk"
)

// memAllocate is the maximum size of a .mem file: Badger starts the next one after the transaction
// that exceeds memTableSize.
const memAllocate = memTableSize + batchBytes + batchCells*32

// logSpace allocates disk blocks for the logs that Badger writes through memory maps. Badger
// creates them sparse, and on a full disk a write to a page without a block raises a signal that
// ends the process.
type logSpace struct {
	dir string

	mu          sync.Mutex
	next        int    // number of the next .mem file
	unallocated string // a .mem file that could not be allocated yet
	written     int64  // bytes in the newest .mem file
}

// newLogSpace allocates disk space for the logs that Badger has created when it opened. Badger maps
// them into memory, and on a full disk a write to such a page would end the process.
func newLogSpace(dir string) *logSpace {
	m := &logSpace{dir: dir}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return m
	}
	for _, e := range entries {
		path := filepath.Join(m.dir, e.Name())
		if digits, ok := strings.CutSuffix(e.Name(), ".mem"); ok {
			if n, err := strconv.Atoi(digits); err == nil && n >= m.next {
				m.next = n + 1
			}
		} else if strings.HasSuffix(e.Name(), ".vlog") {
			_ = disk.Allocate(path, 1<<16) // the header; there are no values in it
		}
	}
	m.unallocated = m.path(m.next - 1)
	_ = m.allocate()
	return m
}

// path returns the path of Badger's memtable log with the number n.
func (m *logSpace) path(n int) string { return filepath.Join(m.dir, fmt.Sprintf("%05d.mem", n)) }

// afterWrite is called after size bytes were written. If Badger has begun another log meanwhile, it
// allocates the space of that log, and makes its name durable before the write is acknowledged.
func (m *logSpace) afterWrite(size int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.written += int64(size)
	for {
		path := m.path(m.next)
		if _, err := os.Stat(path); err != nil {
			return nil
		}
		m.written = int64(size)
		m.next++
		m.unallocated = path
		_ = m.allocate()
		if err := disk.SyncDir(m.dir); err != nil {
			return err
		}
	}
}

// retry allocates a file for which there was too little free space.
func (m *logSpace) retry() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.allocate()
}

// allocate allocates disk blocks for the memtable log that still lacks them, if there is one. It
// returns ErrDiskFull if the disk has too little free space.
func (m *logSpace) allocate() error {
	if m.unallocated == "" {
		return nil
	}
	err := disk.Allocate(m.unallocated, memAllocate)
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: no room for %d bytes of %q", ErrDiskFull, memAllocate, m.unallocated)
	}
	m.unallocated = "" // allocated, or the file system does not support it and the guard's floor has to suffice
	return nil
}

// unwritten returns how much Badger writes at most when it is closed: its memtable, and the one
// before if Badger is still writing it.
func (m *logSpace) unwritten() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	need := m.written + m.written/4 + 1<<20
	if _, err := os.Stat(m.path(m.next - 2)); err == nil {
		need += memTableSize
	}
	return need
}
