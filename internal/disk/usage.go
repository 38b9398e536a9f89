package disk

import (
	"os"
	"path/filepath"
)

// Usage returns how many bytes of the volume a file occupies, or all files below a folder. It skips what it
// cannot read, because files come and go meanwhile.
func Usage(path string) (bytes int64) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0
	}
	if !info.IsDir() {
		return occupied(info)
	}
	return UsageBelow(path)
}

// UsageBelow is Usage for a folder, which may be a symbolic link.
func UsageBelow(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		bytes += Usage(filepath.Join(dir, e.Name()))
	}
	return bytes
}

// OwnUsage is Usage for what Chronos has made in a folder of a node's directory, or with "." in all of it.
func OwnUsage(dir, folder string) (bytes int64) {
	names, _, _ := List(dir, folder)
	for _, name := range names {
		path := filepath.Join(dir, folder, name)
		if info, err := os.Lstat(path); err == nil && info.IsDir() && isShared(name) {
			bytes += OwnUsage(dir, name)
		} else {
			bytes += Usage(path)
		}
	}
	return bytes
}
