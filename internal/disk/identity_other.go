//go:build unix && !linux

package disk

import (
	"strconv"

	"golang.org/x/sys/unix"
)

// identityOf returns a word that stays with a file when it is written, renamed or given to another user, and that no copy
// of it has.
func identityOf(path string) (string, error) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return strconv.FormatUint(st.Ino, 10), err
}
