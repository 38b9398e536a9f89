package disk

import (
	"errors"

	"golang.org/x/sys/windows"
)

// IsHeld reports whether err can mean that another program holds a file. Windows denies access if that
// file is the target of a rename, or is in a directory that is renamed.
func IsHeld(err error) bool {
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED) ||
		errors.Is(err, windows.ERROR_LOCK_VIOLATION) || errors.Is(err, windows.ERROR_DELETE_PENDING)
}

// isHeldInTree is IsHeld for the removal of a directory with its files. A removed file can stay in its
// directory until the last program closes it.
func isHeldInTree(err error) bool {
	return IsHeld(err) || errors.Is(err, windows.ERROR_DIR_NOT_EMPTY)
}
