package backup

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

func TestDirShowsOnlyWholeFiles(t *testing.T) {
	path, ctx := t.TempDir(), t.Context()
	d := Dir(path)
	abandoned, growing := filepath.Join(path, partialPrefix+"1"), filepath.Join(path, partialPrefix+"2")
	longAgo := time.Now().Add(-2 * abandonedAfter)
	if err := errors.Join(os.WriteFile(abandoned, nil, 0o600), os.Chtimes(abandoned, longAgo, longAgo), os.WriteFile(growing, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	cut := errors.New("cut")
	if err := d.Put(ctx, "half", io.MultiReader(strings.NewReader("x"), iotest.ErrReader(cut))); !errors.Is(err, cut) {
		t.Errorf("Put of a failing reader: %v", err)
	}
	if err := d.Put(ctx, "whole", strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	if names, err := d.List(ctx); err != nil || !slices.Equal(names, []string{"whole"}) {
		t.Errorf("List: %v, %v", names, err)
	}
	if err := errors.Join(d.Delete(ctx, "whole"), d.Delete(ctx, "whole")); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(path, "*")); !slices.Equal(left, []string{growing}) {
		t.Errorf("left are %v", left)
	}
}

func TestDirRefuses(t *testing.T) {
	missing := Dir(filepath.Join(t.TempDir(), "not-mounted"))
	if err := missing.Put(t.Context(), "a", strings.NewReader("")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Put into a missing directory: %v", err)
	}
	if _, err := missing.List(t.Context()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("List of a missing directory: %v", err)
	}
	for _, name := range []string{"", "../a", "a/b", ".a"} {
		if err := Dir(t.TempDir()).Put(t.Context(), name, strings.NewReader("")); err == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
}
