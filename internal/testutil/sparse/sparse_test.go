package sparse

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestCopyHasTheSameBytes(t *testing.T) {
	const size = 1 << 20
	for name, written := range map[string][]int64{
		"only a hole": nil, "hole at the end": {0}, "holes between": {5, size / 2}, "last byte": {size - 1},
	} {
		from, to := t.TempDir(), t.TempDir()
		f, err := os.Create(filepath.Join(from, "file"))
		if err != nil {
			t.Fatal(err)
		}
		want := make([]byte, size)
		for _, at := range written {
			want[at] = 1
			if _, err := f.WriteAt([]byte{1}, at); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(f.Truncate(size), f.Close(), CopyDir(from, to)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(to, "file")); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: the copy differs: %d bytes, %v", name, len(got), err)
		}
	}
}
