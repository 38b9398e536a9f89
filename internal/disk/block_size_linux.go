package disk

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockSize returns the unit in which a volume counts its space. Bsize is only the best size for a write, which is 256
// times as much on the shared folders of Docker Desktop.
func blockSize(st *unix.Statfs_t) uint64 { return cmp.Or(uint64(st.Frsize), uint64(st.Bsize)) }
