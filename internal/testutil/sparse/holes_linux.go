package sparse

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// dataEnd returns the offset from which on a file has only holes, or size if the file system does
// not tell.
func dataEnd(f *os.File, size int64) int64 {
	for end := int64(0); ; {
		begin, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) { // no data follows
			return min(end, size)
		}
		if err != nil {
			return size
		}
		if end, err = f.Seek(begin, unix.SEEK_HOLE); err != nil || end <= begin {
			return size
		}
	}
}
