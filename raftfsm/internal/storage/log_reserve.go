package storage

import (
	"os"
	"sync"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// logReserve keeps disk blocks allocated after the used part of raft.db, where no other program
// can take them. On a full disk they take the log entries of jobs with RunOnFullDisk.
type logReserve struct {
	largest int64

	mu          sync.Mutex
	size        int64    // bytes to keep
	file        *os.File // raft.db
	allocatedTo int64    // blocks are allocated up to here
	written     int64    // bytes appended since fill
}

// openLogReserve opens the log file at path to keep size bytes of disk space for it. Nothing is
// allocated before fill.
func openLogReserve(path string, size int64) (*logReserve, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &logReserve{largest: size, size: size, file: f}, nil
}

func (r *logReserve) close() { _ = r.file.Close() }

// leastLogReserve has room for the largest entry, and for the results of a small state's attempts.
const leastLogReserve = 3 << 20

// resize sets how many bytes the next fill keeps, within the reserve's bounds. It reports whether that has changed.
func (r *logReserve) resize(bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.size
	r.size = min(max(bytes, leastLogReserve), r.largest)
	return r.size != last
}

// complete gives the reserve its largest size, if the disk has the blocks.
func (r *logReserve) complete() {
	r.mu.Lock()
	defer r.mu.Unlock()
	used, err := usedByBolt(r.file)
	if r.size == r.largest || err != nil {
		return
	}
	switch {
	case r.allocatedTo == 0: // the file system sets nothing aside, so bytesLeft uses the free space
		r.size = r.largest
	case store.Preallocate(r.file, used+r.largest):
		r.size = r.largest
		r.allocatedTo = used + r.largest
	}
}

// adopt takes the blocks that the last process has set aside as the reserve, and reports whether they suffice for a
// start. On a full disk, further blocks would come out of the state's reserve.
func (r *logReserve) adopt() bool {
	const oneStart = 2<<20 + 64<<10 // the largest entry, and a few small ones
	r.mu.Lock()
	defer r.mu.Unlock()
	used, err := usedByBolt(r.file)
	left := min(disk.Usage(r.file.Name())-used, r.largest)
	if err != nil || left < oneStart || !store.Preallocate(r.file, used+left) {
		return false
	}
	r.allocatedTo = used + left
	if left <= leastLogReserve {
		r.size = min(leastLogReserve, r.largest)
	}
	return true
}

// isAllocated reports whether the file system has set blocks aside.
func (r *logReserve) isAllocated() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.allocatedTo > 0
}

// bytes returns the size of the reserve, which may be nil.
func (r *logReserve) bytes() int64 {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size
}

// reopen moves a closed reserve to the file at path, and sets the space aside there.
func (r *logReserve) reopen(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.file = f
	r.allocatedTo = 0
	r.mu.Unlock()
	r.fill()
	return nil
}

// fill allocates size bytes of disk space beyond what the log file uses, so that the log can still
// grow when the disk is full. It does nothing if the file system cannot do that.
func (r *logReserve) fill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written = 0
	used, err := usedByBolt(r.file)
	if err != nil {
		return
	}
	if want := used + r.size; want > r.allocatedTo && store.Preallocate(r.file, want) {
		r.allocatedTo = want
	}
}

// countAppended counts bytes that were appended to the log. A refill is due when they have used a
// 64th of the reserve.
func (r *logReserve) countAppended(bytes int64) (refillDue bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written += bytes
	return r.written >= r.size/64
}

// bytesLeft returns how much the log can still grow on a full disk: what is allocated and not used.
// If the file system cannot allocate, it returns half of the free space, because other programs may
// take some of it.
func (r *logReserve) bytesLeft(diskFree uint64) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.allocatedTo == 0 {
		return min(int64(diskFree/2), r.size)
	}
	used, err := usedByBolt(r.file)
	if err != nil {
		return 0
	}
	return max(r.allocatedTo-used, 0)
}

// usedByBolt returns how many bytes of its file Bolt uses.
func usedByBolt(file *os.File) (int64, error) {
	h, err := (&boltFile{f: file}).newestMeta()
	if err != nil {
		return 0, err
	}
	return h.usedBytes(), nil
}
