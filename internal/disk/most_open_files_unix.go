//go:build unix

package disk

import (
	"math"
	"syscall"
)

// MostOpenFiles returns how many files this process may have open.
func MostOpenFiles() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxUint64
	}
	return uint64(limit.Cur) //nolint:unconvert // it is signed on FreeBSD
}
