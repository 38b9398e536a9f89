package disk

import (
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"
)

// identityOf returns a word that stays with a file when it is written, renamed or given to another user, and that no copy
// of it has. A new file may get the inode of a removed one, so the word has the time of birth, where that is known.
func identityOf(path string) (string, error) {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &x) == nil && x.Mask&unix.STATX_BTIME != 0 {
		return fmt.Sprintf("%d@%d.%d", x.Ino, x.Btime.Sec, x.Btime.Nsec), nil
	}
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return strconv.FormatUint(st.Ino, 10), err
}
