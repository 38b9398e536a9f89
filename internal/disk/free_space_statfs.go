//go:build unix && !netbsd && !openbsd

package disk

import "golang.org/x/sys/unix"

// countBlocks returns the blocks of the volume that dir is on.
func countBlocks(dir string) (blocks, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	return blocks{size: blockSize(&st), available: int64(st.Bavail), total: uint64(st.Blocks)}, err
}
