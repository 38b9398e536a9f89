package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSeal(t *testing.T) {
	replaceLog := func(dir string) error { return WriteDurably(filepath.Join(dir, logName), nil) }
	for name, c := range map[string]struct {
		change func(dir string) error
		isCopy bool
	}{
		"nothing":     {func(string) error { return nil }, false},
		"another log": {replaceLog, true},
		"no log":      {func(dir string) error { return os.Remove(filepath.Join(dir, logName)) }, false},
		"a rewrite":   {func(dir string) error { return errors.Join(Unseal(dir), replaceLog(dir)) }, false},
		"a rewrite by an older release": {func(dir string) error {
			path := filepath.Join(dir, sealName)
			return errors.Join(os.Rename(path, path+"~"), Running{}.Write(dir), os.Rename(path+"~", path), replaceLog(dir))
		}, false},
	} {
		dir := t.TempDir()
		if err := errors.Join(replaceLog(dir), Running{}.Write(dir), Running{}.Write(dir), c.change(dir)); err != nil {
			t.Fatal(err)
		}
		if _, isCopy := CopiedFrom(dir); isCopy != c.isCopy {
			t.Errorf("%s: copy: %t", name, isCopy)
		}
	}
}

// FuzzSeal: a seal reads back, unless one of its bytes has changed.
func FuzzSeal(f *testing.F) {
	f.Add("12@3.4", "13", uint(2))
	f.Fuzz(func(t *testing.T, mark, log string, at uint) {
		want := seal{mark, log, at%2 == 0}
		text := []byte(want.encode())
		if got, ok := parseSeal(string(text)); !ok || got != want {
			t.Fatalf("%s gives %v, %v", text, got, ok)
		}
		text[at%uint(len(text))] ^= 1
		if _, ok := parseSeal(string(text)); ok {
			t.Fatalf("%s is accepted", text)
		}
	})
}
