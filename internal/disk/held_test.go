package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryWhile(t *testing.T) {
	errHeld := errors.New("held")
	for _, c := range []struct {
		name       string
		held       time.Duration
		then, want error
		longest    time.Duration
	}{
		{"not held", 0, nil, nil, 0},
		{"another error", 0, fs.ErrNotExist, fs.ErrNotExist, 0},
		{"released", time.Second, nil, nil, time.Second + heldMaxPause},
		{"released at the last moment", heldPatience, nil, nil, heldPatience},
		{"never released", time.Hour, nil, errHeld, heldPatience},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			err := retryWhile(func(err error) bool { return err == errHeld }, func() error {
				if time.Since(start) < c.held {
					return errHeld
				}
				return c.then
			})
			if took := time.Since(start); err != c.want || took > c.longest {
				t.Errorf("%s: %v after %v", c.name, err, took)
			}
		})
	}
}

// On Windows, an open os.File keeps others from renaming and removing its file, as a scanner does.
func TestHeldFile(t *testing.T) {
	for name, operation := range map[string]func(held, other string) error{
		"rename it":            Rename,
		"replace it":           func(held, other string) error { return Rename(other, held) },
		"remove it":            func(held, _ string) error { return Remove(held) },
		"remove its directory": func(held, _ string) error { return RemoveAll(filepath.Dir(held)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				other := filepath.Join(t.TempDir(), "other")
				if err := os.WriteFile(other, nil, 0o600); err != nil {
					t.Fatal(err)
				}
				held, err := os.Create(filepath.Join(t.TempDir(), "held"))
				if err != nil {
					t.Fatal(err)
				}
				defer held.Close()
				release := time.AfterFunc(time.Second, func() { held.Close() })
				if err := operation(held.Name(), other); err != nil {
					t.Error(err)
				}
				if waited := !release.Stop(); waited != (runtime.GOOS == "windows") {
					t.Errorf("waited for the file: %v", waited)
				}
			})
		})
	}
}
