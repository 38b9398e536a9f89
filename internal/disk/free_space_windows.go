package disk

import (
	"io/fs"

	"golang.org/x/sys/windows"
)

// freeSpace returns how many bytes this user may still write within its quota, and the size of
// the volume.
func freeSpace(dir string) (free, total uint64, err error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, err
	}
	err = windows.GetDiskFreeSpaceEx(path, &free, &total, nil)
	return free, total, err
}

// occupied returns the length of a file, all of which Windows allocates.
func occupied(info fs.FileInfo) int64 { return info.Size() }
