//go:build !linux

package disk

import (
	"errors"
	"os"
)

// Allocate does nothing on this system. Windows allocates a file when its length is set.
// Elsewhere the guard's floor has to cover the blocks that sparse files still need.
func Allocate(string, int64) error { return nil }

// Extend does nothing on this system, and returns an error.
func Extend(*os.File, int64) error { return errors.ErrUnsupported }

// Preallocate does nothing on this system, and reports that.
func Preallocate(*os.File, int64) bool { return false }
