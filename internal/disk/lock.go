package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"
)

const (
	lockWait  = 2 * time.Second
	lockRetry = 20 * time.Millisecond
	lockName  = "chronos.lock"
	// lockNotice is how long a wait lasts before it is reported. Until then the other process may
	// be about to end, or may have just started and not have written its name yet.
	lockNotice = 100 * time.Millisecond
)

// errTaken is the error of tryLock when another process has the lock.
var errTaken = errors.New("lock is held")

// DirLock is an exclusive lock on a directory. The operating system releases it when the process
// ends, in whatever way.
type DirLock struct{ f *os.File }

// lockedError is an ErrLocked that names the directory and the process that holds it.
type lockedError struct{ dir, holder string }

func (e *lockedError) Error() string {
	return fmt.Sprintf("%q is open in %s; stop that one, or give this one a directory of its own", e.dir, e.holder)
}

func (e *lockedError) Unwrap() error { return ErrLocked }

// LockDir locks the directory of a program. It waits up to two seconds for a process that is about
// to end. Then it returns an ErrLocked that names the holder.
func LockDir(dir string) (*DirLock, error) {
	return AwaitDir(dir, lockWait, slog.New(slog.DiscardHandler))
}

// AwaitDir is LockDir with another limit for the wait. It logs once that it waits, and for which
// process.
func AwaitDir(dir string, limit time.Duration, log *slog.Logger) (*DirLock, error) {
	return AwaitDirUntil(nil, dir, limit, log)
}

// AwaitDirUntil is AwaitDir with a wait that also ends when interrupt is closed.
func AwaitDirUntil(interrupt <-chan struct{}, dir string, limit time.Duration, log *slog.Logger) (*DirLock, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return lockWithin(interrupt, filepath.Join(dir, lockName), dir, limit, func(holder string) {
		log.Info("chronos: directory in use; waiting for the other process to release it", "path", dir, "holder", holder, "duration", limit)
	})
}

// LockFile is LockDir with another lock file. Errors name dir.
func LockFile(path, dir string) (*DirLock, error) {
	return lockWithin(nil, path, dir, lockWait, func(string) {})
}

// HoldDir keeps other processes from opening a directory, and changes nothing in it. Several
// processes may hold it at once. If one has it open, the error is an ErrLocked that names that one.
func HoldDir(dir string) (release func(), err error) {
	path := filepath.Join(dir, lockName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // a copy without the lock file
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := tryLockShared(f); err != nil {
		_ = f.Close()
		if errors.Is(err, errTaken) {
			return nil, fmt.Errorf("%w: %q is open in %s", ErrLocked, dir, readHolder(path))
		}
		return nil, fmt.Errorf("cannot lock %q: %w", dir, err)
	}
	return func() { _ = errors.Join(unlock(f), f.Close()) }, nil
}

// lockWithin locks a file, and waits for up to limit if another process has locked it. Meanwhile it
// calls notice once, with a description of that process. It polls instead of waiting in a system
// call, so that the wait ends in time, and the clock of a simulated test can continue.
func lockWithin(interrupt <-chan struct{}, path, dir string, limit time.Duration, notice func(holder string)) (*DirLock, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	for noticed := false; ; {
		err = tryLock(f)
		waited := time.Since(began) // on a busy machine, a round takes much longer than lockRetry
		if !errors.Is(err, errTaken) || waited >= limit {
			break
		}
		if waited >= lockNotice && !noticed { // a shorter wait is not worth a notice
			noticed = true
			if h := readHolder(path); h.process == thisProcess() {
				limit = min(limit, lockWait) // this program has opened it twice: a long wait would not help
			} else {
				notice(h.String())
			}
		}
		select {
		case <-time.After(lockRetry):
		case <-interrupt:
			limit = 0
		}
	}
	if err != nil {
		_ = f.Close()
		if errors.Is(err, errTaken) {
			return nil, &lockedError{dir, readHolder(path).String()}
		}
		return nil, fmt.Errorf("cannot lock %q: %w", dir, err)
	}
	// Describe this process in the file, for the messages of others. The lock works without that.
	_ = f.Truncate(0)
	_, _ = f.WriteAt(thisHolder().encode(), 0)
	return &DirLock{f: f}, nil
}

// Path returns the path of the lock file.
func (l *DirLock) Path() string { return l.f.Name() }

// Unlock releases the lock. The file stays, because removing it would let two processes lock two
// files of the same name.
func (l *DirLock) Unlock() {
	if l.f == nil {
		return
	}
	_ = l.f.Truncate(0)
	_ = unlock(l.f)
	_ = l.f.Close()
	l.f = nil
}
