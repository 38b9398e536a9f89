package backup_test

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
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/backup"
)

func TestDirShowsOnlyWholeFiles(t *testing.T) {
	path, ctx := t.TempDir(), t.Context()
	d := backup.Dir(path)
	abandoned, growing := filepath.Join(path, ".chronos-partial-1"), filepath.Join(path, ".chronos-partial-2")
	longAgo := time.Now().Add(-2 * time.Hour)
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
	if err := errors.Join(os.Chtimes(filepath.Join(path, "whole"), longAgo, longAgo), d.Put(ctx, "newer", strings.NewReader("x"))); err != nil {
		t.Fatal(err)
	}
	if names, err := d.List(ctx); err != nil || !slices.Equal(names, []string{"newer", "whole"}) {
		t.Errorf("List: %v, %v", names, err)
	}
	if err := errors.Join(d.Delete(ctx, "newer"), d.Delete(ctx, "whole"), d.Delete(ctx, "whole")); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(path, "*")); !slices.Equal(left, []string{growing}) {
		t.Errorf("left are %v", left)
	}
}

// A network volume has a clock of its own.
func TestDirJudgesAgeByTheClockOfTheVolume(t *testing.T) {
	for _, ahead := range []time.Duration{-72 * time.Hour, 72 * time.Hour} {
		path, onVolume := t.TempDir(), time.Now()
		abandoned, growing := filepath.Join(path, ".chronos-partial-1"), filepath.Join(path, ".chronos-partial-2")
		longAgo := onVolume.Add(-2 * time.Hour)
		if err := errors.Join(os.WriteFile(abandoned, nil, 0o600), os.Chtimes(abandoned, longAgo, longAgo), os.WriteFile(growing, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(onVolume.Add(ahead)))
			if err := backup.Dir(path).Put(t.Context(), "whole", strings.NewReader("x")); err != nil {
				t.Error(err)
			}
		})
		if left, _ := filepath.Glob(filepath.Join(path, ".*")); !slices.Equal(left, []string{growing}) {
			t.Errorf("a process that is %v ahead leaves %v", ahead, left)
		}
	}
}

func TestDirRefuses(t *testing.T) {
	missing := backup.Dir(filepath.Join(t.TempDir(), "not-mounted"))
	if err := missing.Put(t.Context(), "a", strings.NewReader("")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Put into a missing directory: %v", err)
	}
	if _, err := missing.List(t.Context()); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "mount or create") {
		t.Errorf("List of a missing directory: %v", err)
	}
	path := t.TempDir()
	if err := os.MkdirAll(filepath.Join(path, "a", "not-empty"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := backup.Dir(path).Delete(t.Context(), "a"); err == nil {
		t.Error("Delete hides that it has failed")
	}
	t.Chdir(path)
	if err := backup.Dir("").Put(t.Context(), "b", strings.NewReader("")); err == nil || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("Put without a path: %v", err)
	}
	for _, name := range []string{"", "../a", "a/b", ".a"} {
		if err := backup.Dir(path).Put(t.Context(), name, strings.NewReader("")); err == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
}
