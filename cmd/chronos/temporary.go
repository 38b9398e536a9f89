package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/chronos-go/chronos/internal/disk"
)

// A copy is in TMPDIR/chronos-copy-123/temporary-copy. Its command locks the outer directory before
// it creates the inner one, so an inner one without a lock is abandoned.
const (
	copyPrefix = "chronos-copy-"
	copyName   = "temporary-copy"
)

// newCopyDir creates a private, empty temporary directory, into which --dir is then copied. It
// locks the directory's parent, because other chronos commands delete unlocked copies as leftovers.
// remove releases the lock and deletes both directories.
func newCopyDir() (dir string, remove func(), err error) {
	parent, err := os.MkdirTemp("", copyPrefix)
	if err != nil {
		return "", nil, err
	}
	lock, err := disk.LockDir(parent)
	if err != nil {
		return "", nil, errors.Join(err, disk.RemoveAll(parent))
	}
	remove = func() {
		lock.Unlock() // Windows does not remove an open file
		_ = disk.RemoveAll(parent)
	}
	dir = filepath.Join(parent, copyName)
	if err := os.Mkdir(dir, 0o700); err != nil {
		remove()
		return "", nil, err
	}
	return dir, remove, nil
}

// removeAbandonedCopies cleans up after chronos commands that were killed. A command with --dir
// works on a temporary copy of the scheduler's directory, and locks the copy's parent while it runs.
// So a copy whose parent is not locked is left over, and is deleted, unless it is inUse: the
// directory that this command reads.
func removeAbandonedCopies(inUse string) {
	inUseInfo, _ := os.Stat(inUse)
	entries, _ := os.ReadDir(os.TempDir()) // a failed cleanup must not fail the command
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), copyPrefix) {
			continue
		}
		parent := filepath.Join(os.TempDir(), e.Name())
		// A parent without a copy may belong to a command that is just about to lock it.
		if copyInfo, err := os.Lstat(filepath.Join(parent, copyName)); err != nil || os.SameFile(copyInfo, inUseInfo) {
			continue
		}
		if release, err := disk.HoldDir(parent); err == nil { // the lock is free, so its command has ended
			release()
			_ = disk.RemoveAll(parent) // if this fails, the next command tries again
		}
	}
}
