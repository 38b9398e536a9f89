package store

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/statedir"
)

type (
	// DirLock is an exclusive lock on a directory.
	DirLock = disk.DirLock
	// Guard keeps a full disk from ending the process.
	Guard = disk.Guard
	// ShortageError is the ErrDiskFull for a lack of file descriptors or inodes.
	ShortageError = disk.ShortageError
	// GuardOptions sets the sizes of a Guard. The zero value suits most programs.
	GuardOptions = disk.GuardOptions
)

// NewGuard returns the guard of the volume of dir, which must exist.
func NewGuard(dir string, o GuardOptions) (*Guard, error) { return disk.NewGuard(dir, o) }

// LockDir locks the directory of a program. It waits up to two seconds for a process that is about
// to end. Then it returns an ErrLocked that names the holder.
func LockDir(dir string) (*DirLock, error) { return disk.LockDir(dir) }

// AwaitDir is LockDir with another limit for the wait. It logs once that it waits, and for which
// process.
func AwaitDir(dir string, limit time.Duration, log *slog.Logger) (*DirLock, error) {
	return disk.AwaitDir(dir, limit, log)
}

// WriteDurably replaces a small file. After a power cut it has the old content or the new,
// never a part of one.
func WriteDurably(path string, content []byte) error { return disk.WriteDurably(path, content) }

// Preallocate reserves disk blocks for the first size bytes of a file, also beyond its end. It
// reports whether the file system could do it and had the blocks.
func Preallocate(f *os.File, size int64) bool { return disk.Preallocate(f, size) }

// DiskFull reports whether an error means that a disk or quota is full.
func DiskFull(err error) bool { return disk.IsFull(err) }

// ExplainAccess adds advice to an error of opening a directory, if this process may not use the
// directory or something in it.
func ExplainAccess(dir string, err error) error { return disk.ExplainAccess(dir, err) }

// Quarantine moves the state in dir to quarantine/<time>/, next to a text that says why. Chronos
// never reads it again; it is there for people. Only the two newest quarantines stay. The state
// must not be open. Quarantine returns the new path of the state.
func Quarantine(dir, why string, log *slog.Logger) (string, error) {
	if _, err := os.Stat(filepath.Join(dir, statedir.Name)); err != nil {
		return "", err
	}
	why += "\n\nThis is the state that was moved to quarantine, for people to look at.\n" +
		"Chronos rebuilds its state from raft.db and snapshots/ and does not read this again.\n"
	to, err := QuarantineFiles(dir, []string{statedir.Name}, why, log)
	if err != nil {
		return "", err
	}
	return filepath.Join(to, statedir.Name), nil
}

// QuarantineFiles moves files of dir to quarantine/<time>/, where people can look at them, and
// skips those that do not exist. It returns their new directory. The state must not be open.
func QuarantineFiles(dir string, names []string, why string, log *slog.Logger) (string, error) {
	l := statedir.In(dir)
	if _, err := os.Stat(l.Path); err == nil { // take its lock briefly, to check that nobody has it open
		lock, err := l.Lock()
		if err != nil {
			return "", err
		}
		lock.Unlock() // Windows does not rename a directory with an open file in it
	}
	to, err := disk.Quarantine(dir, names, why)
	if err != nil {
		return "", err
	}
	if log != nil {
		log.Error("chronos: moved files to quarantine", "path", dir, "files", names, "moved_to", to, "reason", why,
			"advice", "keep the files until you know that no data is missing")
	}
	return to, nil
}

// RemoveUnusedCopies removes the copies of the state in dir that a killed process was writing or removing. Open
// does that, too, but not on a full disk. The state must not be open.
func RemoveUnusedCopies(dir string) error {
	l := statedir.In(dir)
	if _, err := os.Stat(l.Path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := l.Lock()
	if err != nil {
		return err
	}
	defer lock.Unlock()
	name, err := l.ReadCurrent()
	if err != nil {
		return err
	}
	return l.RemoveLeftovers(name)
}
