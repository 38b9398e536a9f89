package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ExplainAccess adds advice to an error of opening a directory, if this process may not use the
// directory or something in it. Mostly another user has created it. Badger turns such errors into
// text, so this function looks at the files instead of the error.
func ExplainAccess(dir string, err error) error {
	if err == nil || dir == "" || errors.Is(err, ErrLocked) {
		return err
	}
	dir, absErr := filepath.Abs(dir)
	if absErr != nil {
		return err
	}
	path, denied := firstDenied(dir)
	if !denied {
		return err
	}
	owner, user, known := owners(path)
	switch {
	case !known:
		return fmt.Errorf("this process may not use %q; give its user the right to read and write there: %w", path, err)
	case owner == user:
		return fmt.Errorf("this process may not use %q; run chmod -R u+rwX %q: %w", path, dir, err)
	case len(path) < len(dir): // dir does not exist yet
		return fmt.Errorf("%q belongs to user %d, and this process runs as user %d; make %q and run chown %d %q: %w",
			path, owner, user, dir, user, dir, err)
	}
	return fmt.Errorf("%q belongs to user %d, and this process runs as user %d; run chown -R %d %q: %w", path, owner, user, user, dir, err)
}

// firstDenied returns the first file or directory that this process may not use: dir itself, a file
// of Chronos in it or, if dir does not exist, the directory in which it would be created.
func firstDenied(dir string) (path string, found bool) {
	err := filepath.WalkDir(dir, func(at string, d fs.DirEntry, err error) error {
		relative, _ := filepath.Rel(dir, at) // both are absolute
		isOwn := at == dir || IsOwn(dir, relative)
		switch {
		case !isOwn && d.IsDir():
			return filepath.SkipDir
		case !isOwn:
		case err != nil && at == dir:
			return filepath.SkipAll // deniedParent finds out why
		case err != nil || denied(at, d.IsDir()):
			path = at
			found = true
			return filepath.SkipAll
		case d.IsDir() && d.Name() == quarantineName:
			return filepath.SkipDir
		}
		return nil
	})
	if found || err != nil {
		return path, found
	}
	return deniedParent(dir)
}

// deniedParent returns the nearest existing parent of a missing dir, and reports whether this
// process may not use it. If dir exists, it reports false.
func deniedParent(dir string) (path string, found bool) {
	const isDir = true
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Lstat(at); err == nil {
			return at, at != dir && denied(at, isDir)
		}
		if at == filepath.Dir(at) {
			return "", false
		}
	}
}
