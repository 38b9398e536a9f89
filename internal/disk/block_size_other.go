//go:build unix && !linux && !netbsd && !openbsd

package disk

import "golang.org/x/sys/unix"

// blockSize returns the unit in which a volume counts its space.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }
