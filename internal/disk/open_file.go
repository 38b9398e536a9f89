package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrFilesGone means that a file which this process has open was removed, moved or replaced.
var ErrFilesGone = errors.New("files were removed or replaced while they were open")

// OpenFile is a file that this process keeps open. Writes to it go on succeeding after
// it is removed, and its lock does not keep another process from creating a file of the same name.
type OpenFile struct {
	path string // absolute, because the program may change its working directory
	info fs.FileInfo
	// MustKeepSize is for a file that this process does not write again. Another size shows that something was copied over it.
	MustKeepSize bool
}

// NoteOpen records which file is at a path now, so that Check can notice if it is removed or replaced.
func NoteOpen(path string) (OpenFile, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return OpenFile{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return OpenFile{}, err
	}
	readIdentity(info)
	return OpenFile{path: path, info: info}, nil
}

// readIdentity loads the identity of the file that info describes, and reports whether it could. On Windows,
// the first call of os.SameFile opens the file to read its identity. If that fails, for example because no
// handle is free, the file differs even from itself.
func readIdentity(info fs.FileInfo) bool { return os.SameFile(info, info) }

// IsSame reports whether f and other are the same file.
func (f OpenFile) IsSame(other OpenFile) bool { return os.SameFile(f.info, other.info) }

// Check returns an ErrFilesGone if the path does not lead to the file. It writes nothing and needs no
// descriptor. Without an answer from the volume, it returns nil.
func (f OpenFile) Check() error { return f.compare(os.Stat(f.path)) }

// compare returns an ErrFilesGone if the results of os.Stat for f.path show that the file is gone or replaced.
func (f OpenFile) compare(info fs.FileInfo, err error) error {
	var what string
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ESTALE):
		what = "is gone"
	case err != nil:
		return nil //nolint:nilerr // a volume that does not answer says nothing about the file
	case !readIdentity(info), !readIdentity(f.info):
		return nil
	case !os.SameFile(info, f.info):
		what = "is another file"
	case f.MustKeepSize && info.Size() != f.info.Size():
		what = "was overwritten"
	default:
		return nil
	}
	return fmt.Errorf("%w: %q %s; close the scheduler, put the directory or a backup back, and open it again", ErrFilesGone, f.path, what)
}
