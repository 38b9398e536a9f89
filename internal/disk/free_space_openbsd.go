package disk

import "golang.org/x/sys/unix"

// countBlocks returns the blocks of the volume that dir is on.
func countBlocks(dir string) (blocks, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	return blocks{size: uint64(st.F_bsize), available: st.F_bavail, total: st.F_blocks}, err
}
