package disk

import (
	"errors"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

var (
	// ErrLocked means that another process, or another part of this one, has locked the directory.
	ErrLocked = errors.New("directory in use")
	// ErrFull means that there is too little free space to write. Nothing was changed, and the same call
	// works once there is more.
	ErrFull = errors.New("disk full")
	// ErrNoRoom means that a copy of the state does not fit. Smaller writes still succeed.
	ErrNoRoom = errors.New("no room for a copy")
)

// UnfitError means that Chronos cannot keep its data in a directory, although nothing is damaged.
type UnfitError struct{ Dir, Reason string }

func (e *UnfitError) Error() string { return strconv.Quote(e.Dir) + " " + e.Reason }

// IsFull reports whether an error means that a disk or quota is full. Bolt and Badger turn some
// errors of the operating system into text, so the text counts, too.
func IsFull(err error) bool {
	if err == nil {
		return false
	}
	full := []error{ErrFull, syscall.ENOSPC, syscall.EDQUOT}
	if runtime.GOOS == "windows" {
		full = append(full, syscall.Errno(39), syscall.Errno(112)) // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL
	}
	for _, f := range full {
		if errors.Is(err, f) || strings.Contains(err.Error(), f.Error()) {
			return true
		}
	}
	return false
}
