package faults

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"time"
)

// disk is a block device with a volatile cache, as a file that FUSE serves. It
// knows what was flushed and, in order, what was written since; a power cut is
// the flushed content with any part of the rest. Below a loop device and ext4
// it loses what a real disk may lose, and nothing else: the file system has
// to have asked for a flush, and the library for an fsync.
//
// The process that serves it must not map its files: a page fault holds up the
// garbage collector and the growth of the heap, and with them the answer.
type disk struct {
	path string
	fd   int
	done chan struct{}

	mu             sync.Mutex
	content        []byte
	durable        []byte
	pending        []write // since the last flush
	powerCutAt     int64   // when it was cut: nothing counts any more
	writesUntilCut int     // the cut comes with so many more writes; 0 is none
	awaitsFlush    bool    // or else with the first flush after them
	powerOff       chan struct{}
	hanging        chan struct{} // if not nil, a flush after the cut waits until it is closed
}

type write struct {
	at   int64
	data []byte
}

// newDisk mounts a simulated disk at path, with the content image. It can lose what was written but
// not flushed, as in a power cut.
func newDisk(path string, image []byte) (*disk, error) {
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return nil, err
	}
	fd, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/fuse: %w", err)
	}
	d := &disk{path: path, fd: fd, done: make(chan struct{}), powerOff: make(chan struct{}), content: image, durable: sparseCopy(image)}
	options := fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0", fd)
	if err := syscall.Mount("chronos-faults", path, "fuse", syscall.MS_NOSUID|syscall.MS_NODEV, options); err != nil {
		return nil, errors.Join(fmt.Errorf("mount FUSE: %w", err), syscall.Close(fd))
	}
	go d.serve()
	return d, nil
}

// close unmounts, and waits until nobody is served any more.
func (d *disk) close() error {
	err := syscall.Unmount(d.path, syscall.MNT_DETACH)
	<-d.done
	return errors.Join(err, syscall.Close(d.fd))
}

// cutMode says what of the unflushed writes the cut leaves.
type cutMode int

const (
	cutKeepsAll cutMode = iota // the cache was written out just before
	cutKeepsNone
	cutKeepsPages   // any 4 KiB pages, in any order
	cutKeepsSectors // the same with sectors
	cutTears        // up to one write, of which a part
	cutModes
)

func (m cutMode) String() string {
	return [...]string{"all written", "only flushed", "random pages", "random sectors", "torn write"}[m]
}

// cutAtWrite lets the power cut happen at the n-th write from now on, so that it falls between a
// write and the flush after it. It happens after limit at the latest.
func (d *disk) cutAtWrite(n int, limit time.Duration) { d.awaitCut(n, false, limit) }

// cutAtFlush is cutAtWrite, but waits for the flush after that write. All that the flush is for can then be torn.
func (d *disk) cutAtFlush(n int, limit time.Duration) { d.awaitCut(n, true, limit) }

func (d *disk) awaitCut(writes int, atFlush bool, limit time.Duration) {
	d.mu.Lock()
	d.writesUntilCut, d.awaitsFlush = writes, atFlush
	d.mu.Unlock()
	select {
	case <-d.powerOff:
	case <-time.After(limit):
		d.mu.Lock()
		defer d.mu.Unlock()
		d.cutNow()
	}
}

// hangAfterCut keeps the flushes after the cut from returning, until stopHanging.
func (d *disk) hangAfterCut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hanging = make(chan struct{})
}

func (d *disk) stopHanging() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hanging != nil {
		close(d.hanging)
		d.hanging = nil
	}
}

func (d *disk) cutNow() {
	if d.powerCutAt == 0 {
		d.powerCutAt = time.Now().UnixNano()
		close(d.powerOff)
	}
}

// afterCut cuts the power of the simulated disk, if it is still on. It returns the surviving
// content, the time of the cut and the number of unflushed writes. mode says which of those
// survive: all, none, random pages or sectors, or (cutTears) all before a random write and the first
// sectors of that one.
func (d *disk) afterCut(mode cutMode, rng *rand.Rand) (image []byte, at int64, unflushed int) {
	const sectorSize, pageSize = 512, 4096
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cutNow()
	image = d.durable
	tornWrite := len(d.pending)
	if mode == cutTears && tornWrite > 0 {
		tornWrite = rng.IntN(tornWrite)
	}
	unit, share := pageSize, 0.5
	if mode == cutKeepsSectors { // with half of them, hardly any page would be whole
		unit, share = sectorSize, []float64{0.5, 0.9, 0.98}[rng.IntN(3)]
	}
	for i, w := range d.pending {
		switch {
		case mode == cutKeepsAll, mode == cutTears && i < tornWrite:
			copy(image[w.at:], w.data)
		case mode == cutTears && i == tornWrite:
			copy(image[w.at:], w.data[:rng.IntN(len(w.data)/sectorSize+1)*sectorSize])
		case mode == cutKeepsPages, mode == cutKeepsSectors:
			for off := 0; off < len(w.data); off += unit {
				if rng.Float64() < share {
					copy(image[w.at+int64(off):], w.data[off:min(off+unit, len(w.data))])
				}
			}
		}
	}
	return image, d.powerCutAt, len(d.pending)
}

// write applies a write to the simulated disk, where it is readable at once but durable only after
// the next flush. It ignores writes after a power cut or beyond the end.
func (d *disk) write(offset int64, data []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.powerCutAt != 0 || offset+int64(len(data)) > int64(len(d.content)) {
		return
	}
	copy(d.content[offset:], data)
	d.pending = append(d.pending, write{offset, append([]byte(nil), data...)})
	if d.writesUntilCut--; d.writesUntilCut == 0 && !d.awaitsFlush { // the test asked for a power cut at this write
		d.cutNow()
	}
}

// flush makes all pending writes to the simulated disk durable, as fsync does. After a power cut it
// does nothing, and returns what the answer must wait for, if anything.
func (d *disk) flush() (hanging <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.awaitsFlush && d.writesUntilCut <= 0 {
		d.cutNow()
	}
	if d.powerCutAt != 0 {
		return d.hanging
	}
	for _, w := range d.pending {
		copy(d.durable[w.at:], w.data)
	}
	d.pending = nil
	return nil
}

func (d *disk) read(at int64, n int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at >= int64(len(d.content)) {
		return nil
	}
	return append([]byte(nil), d.content[at:min(at+int64(n), int64(len(d.content)))]...)
}

// sparseCopy returns a copy of a disk image. It skips pages that are all zeros, so that the
// operating system need not allocate memory for them.
func sparseCopy(image []byte) []byte {
	out := make([]byte, len(image))
	for off := 0; off < len(image); off += 4096 {
		block := image[off:min(off+4096, len(image))]
		if !isAllZero(block) {
			copy(out[off:], block)
		}
	}
	return out
}

// What of the FUSE protocol one file needs.
const (
	fuseForget      = 2
	fuseGetattr     = 3
	fuseSetattr     = 4
	fuseOpen        = 14
	fuseRead        = 15
	fuseWrite       = 16
	fuseStatfs      = 17
	fuseRelease     = 18
	fuseFsync       = 20
	fuseFlush       = 25
	fuseInit        = 26
	fuseInterrupt   = 36
	fuseDestroy     = 38
	fuseBatchForget = 42

	fuseMaxWrite = 1 << 20
	fuseHeader   = 40
)

// serve answers the requests of the kernel for the file (FUSE) until it is unmounted.
func (d *disk) serve() {
	defer close(d.done)
	buf := make([]byte, fuseMaxWrite+4096)
	for {
		n, err := syscall.Read(d.fd, buf)
		switch {
		case errors.Is(err, syscall.EINTR), errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.EAGAIN):
			continue
		case err != nil || n < fuseHeader:
			return // ENODEV: unmounted
		}
		d.answer(buf[:n])
	}
}

// answer handles one FUSE request for the file that simulates the disk, and writes the reply to the
// kernel. Sizes and offsets are those of the structs in <linux/fuse.h>.
func (d *disk) answer(req []byte) {
	native := binary.NativeEndian
	requestID, body := native.Uint64(req[8:]), req[fuseHeader:]
	var out []byte
	errno := syscall.Errno(0)
	switch opcode := native.Uint32(req[4:]); opcode {
	case fuseForget, fuseBatchForget, fuseInterrupt:
		return // no answer is expected
	case fuseInit:
		out = make([]byte, 64)                                      // fuse_init_out
		native.PutUint32(out[0:], 7)                                // major version
		native.PutUint32(out[4:], min(native.Uint32(body[4:]), 31)) // minor version
		native.PutUint32(out[8:], native.Uint32(body[8:]))          // max_readahead, as the kernel proposes
		native.PutUint32(out[12:], 1<<5|1<<22)                      // big writes, max_pages
		native.PutUint32(out[20:], fuseMaxWrite)
		native.PutUint32(out[24:], 1) // time granularity in nanoseconds
		out[28], out[29] = 0, 1       // 256 pages
	case fuseGetattr, fuseSetattr:
		out = d.attributes()
	case fuseOpen:
		out = make([]byte, 16) // fuse_open_out
	case fuseRead:
		offset, size := native.Uint64(body[8:]), native.Uint32(body[16:])
		out = d.read(int64(offset), int(size))
	case fuseWrite:
		offset, size := native.Uint64(body[8:]), native.Uint32(body[16:])
		d.write(int64(offset), body[40:40+size]) // the data follows fuse_write_in
		out = make([]byte, 8)                    // fuse_write_out
		native.PutUint32(out, size)
	case fuseFsync:
		if hanging := d.flush(); hanging != nil {
			<-hanging
		}
	case fuseFlush, fuseRelease, fuseDestroy:
	case fuseStatfs:
		out = make([]byte, 80) // fuse_statfs_out
	default:
		errno = syscall.EOPNOTSUPP
	}
	head := make([]byte, 16, 16+len(out)) // fuse_out_header: length, error, request ID
	native.PutUint32(head, uint32(16+len(out)))
	native.PutUint32(head[4:], uint32(-int32(errno)))
	native.PutUint64(head[8:], requestID)
	_, _ = syscall.Write(d.fd, append(head, out...)) // ENOENT: the request was given up
}

// attributes describes the file that simulates the disk, encoded as struct fuse_attr_out of
// <linux/fuse.h>.
func (d *disk) attributes() []byte {
	native := binary.NativeEndian
	out := make([]byte, 104)
	native.PutUint64(out, 3600) // valid for an hour
	attr := out[16:]
	native.PutUint64(attr, 1)                               // inode number
	native.PutUint64(attr[8:], uint64(len(d.content)))      // size in bytes
	native.PutUint64(attr[16:], uint64(len(d.content)/512)) // size in blocks
	native.PutUint32(attr[60:], syscall.S_IFREG|0o600)      // mode
	native.PutUint32(attr[64:], 1)                          // number of links
	native.PutUint32(attr[80:], 4096)                       // preferred I/O size
	return out
}
