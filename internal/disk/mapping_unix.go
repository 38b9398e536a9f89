//go:build unix

package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// CheckMappings returns an UnfitError if the file system of dir has no shared memory maps, which Bolt and Badger need.
// Their own errors look like damage. Other errors show when a real file is opened.
func CheckMappings(dir string) error { return checkMappings(dir, unix.Mmap) }

func checkMappings(dir string, mmap func(fd int, offset int64, length, prot, flags int) ([]byte, error)) error {
	f, err := os.OpenFile(filepath.Join(dir, probePrefix+"0"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if f.Truncate(1) != nil {
		return nil
	}
	page, err := mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	switch {
	case err == nil:
		return unix.Munmap(page)
	case errors.Is(err, unix.ENOMEM), errors.Is(err, unix.EAGAIN), isShortage(err):
		return nil
	}
	return &UnfitError{dir, fmt.Sprintf("is on a file system without shared memory mappings (mmap: %v); "+
		"move it to a local disk, or mount that file system with its page cache, as mergerfs does with cache.files=auto-full", err)}
}
