package disk

import (
	"os"
	"path/filepath"
)

// ScratchDir is the folder of a node's directory that has a backup while it is restored.
const ScratchDir = "restore"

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
