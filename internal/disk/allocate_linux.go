package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Allocate reserves disk blocks for the first size bytes of a file, without changing its length.
// Some file systems return an error because they do not support it.
func Allocate(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(fallocate(f, unix.FALLOC_FL_KEEP_SIZE, size), f.Close())
}

// Extend makes a file size bytes long and reserves blocks for all of them, if the file system can do that.
func Extend(f *os.File, size int64) error { return fallocate(f, 0, size) }

// Preallocate is Allocate for an open file. It reports whether the file system could do it and
// had the blocks.
func Preallocate(f *os.File, size int64) bool {
	return fallocate(f, unix.FALLOC_FL_KEEP_SIZE, size) == nil
}

func fallocate(f *os.File, mode uint32, size int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), mode, 0, size)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
