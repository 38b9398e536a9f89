package backup

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestDirThatCannotBeSynced(t *testing.T) {
	for answer, want := range map[syscall.Errno]error{
		syscall.EINVAL:  nil,
		syscall.ENOTSUP: nil,
		syscall.ENOSYS:  nil,
		syscall.EIO:     syscall.EIO, // the mount can sync, and has failed to
		syscall.ENOSPC:  syscall.ENOSPC,
	} {
		d := dir(t.TempDir())
		syncDir := func(path string) error { return &fs.PathError{Op: "sync", Path: path, Err: answer} }
		if err := d.put(t.Context(), "a.backup", strings.NewReader("x"), syncDir); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", answer, err, want)
		}
		if names, err := d.List(t.Context()); err != nil || !slices.Equal(names, []string{"a.backup"}) {
			t.Errorf("%v: List returns %v, %v", answer, names, err)
		}
	}
}
