//go:build unix

package disk

import (
	"io/fs"
	"syscall"
)

// freeSpace returns how many bytes an ordinary user may still write, and the size of the volume.
func freeSpace(dir string) (free, total uint64, err error) {
	b, err := countBlocks(dir)
	if err != nil {
		return 0, 0, err
	}
	return b.freeBytes(), b.total * b.size, nil
}

// blocks is the space of a volume.
type blocks struct {
	size      uint64 // of one block, in bytes
	available int64  // negative on the BSDs while root uses its reserve
	total     uint64
}

// freeBytes returns how many bytes an ordinary user may still write.
func (b blocks) freeBytes() uint64 {
	if b.available < 0 && uint64(b.available) > b.total { // a volume without a limit can have 2^63 blocks or more
		return 0
	}
	return uint64(b.available) * b.size
}

// occupied returns the bytes of a file's blocks. A sparse file has fewer than its length, a preallocated one more.
func occupied(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }
