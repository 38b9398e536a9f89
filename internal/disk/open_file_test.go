package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Windows opens a file for its identity, after os.Stat. That can fail, here because the file is away meanwhile.
func TestUnreadableIdentityIsNoOtherFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, errNote := NoteOpen(path)
	info, errStat := os.Stat(path)
	if err := errors.Join(errNote, errStat, os.Rename(path, path+".away")); err != nil {
		t.Fatal(err)
	}
	if err := f.compare(info, nil); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.Check(); !errors.Is(err, ErrFilesGone) {
		t.Errorf("another file in its place: %v", err)
	}
}
