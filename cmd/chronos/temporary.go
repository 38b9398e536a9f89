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

// newTemporary creates an empty directory for a copy, which only this user can read. Its parent
// stays locked until remove, so that other commands do not remove it as abandoned.
func newTemporary() (dir string, remove func(), err error) {
	outer, err := os.MkdirTemp("", copyPrefix)
	if err != nil {
		return "", nil, err
	}
	lock, err := disk.LockDir(outer)
	if err != nil {
		return "", nil, errors.Join(err, os.RemoveAll(outer))
	}
	remove = func() {
		lock.Unlock() // Windows does not remove an open file
		_ = os.RemoveAll(outer)
	}
	dir = filepath.Join(outer, copyName)
	if err := os.Mkdir(dir, 0o700); err != nil {
		remove()
		return "", nil, err
	}
	return dir, remove, nil
}

// removeAbandoned removes the copies of commands that were killed. The directory keep stays, even if
// it is such a copy.
func removeAbandoned(keep string) {
	kept, _ := os.Stat(keep)
	entries, _ := os.ReadDir(os.TempDir()) // a TMPDIR that cannot be listed may still take a copy
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), copyPrefix) {
			continue
		}
		outer := filepath.Join(os.TempDir(), e.Name())
		if inner, err := os.Lstat(filepath.Join(outer, copyName)); err != nil || os.SameFile(inner, kept) {
			continue
		}
		if release, err := disk.HoldDir(outer); err == nil { // a running command would hold the lock
			release()
			_ = os.RemoveAll(outer) // the next command tries again
		}
	}
}
