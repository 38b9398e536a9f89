//go:build unix

package disk

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
)

// freeSpace returns how many bytes an ordinary user may still write, and the size of the volume.
func freeSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	block := blockSize(&st)
	return uint64(st.Bavail) * block, uint64(st.Blocks) * block, nil
}

// occupied returns the bytes of a file's blocks. A sparse file has fewer than its length, a preallocated one more.
func occupied(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }
