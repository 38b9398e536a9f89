//go:build unix

package disk

import "golang.org/x/sys/unix"

// freeSpace returns how many bytes an ordinary user may still write, and the size of the volume.
func freeSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	block := uint64(st.Bsize)
	return uint64(st.Bavail) * block, uint64(st.Blocks) * block, nil
}
