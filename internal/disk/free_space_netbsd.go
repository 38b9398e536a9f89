package disk

import "golang.org/x/sys/unix"

// countBlocks returns the blocks of the volume that dir is on.
func countBlocks(dir string) (blocks, error) {
	var st unix.Statvfs_t
	err := unix.Statvfs(dir, &st)
	return blocks{size: uint64(st.Frsize), available: int64(st.Bavail), total: st.Blocks}, err
}
