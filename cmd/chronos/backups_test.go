package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

func TestBackupsListAndVerify(t *testing.T) {
	dir := t.TempDir()
	want := func(code int, text string, stdin []byte, args ...string) {
		t.Helper()
		var out bytes.Buffer
		c := &command{in: bytes.NewReader(stdin), out: &out, errOut: &out, env: func(string) string { return "" }, zone: time.UTC}
		if got := c.run(t.Context(), append([]string{"backups"}, args...)); got != code || !strings.Contains(out.String(), text) {
			t.Errorf("%v: exit code %d, and %q; want %d and %q", args, got, &out, code, text)
		}
	}
	want(exitDone, "has no automatic backups", nil, "list", dir)
	want(exitFailed, "mount or create", nil, "list", filepath.Join(dir, "missing"))

	s, err := chronos.New(chronos.Options{InMemory: true, Backups: &chronos.Backups{Store: backup.Dir(dir)}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Put(t.Context(), chronos.Job{ID: "a", Handler: "a"})
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	name := s.Status().Backup.Name
	content, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	want(exitDone, name, nil, "list", dir)
	want(exitDone, `"`+name+`"`, nil, "list", dir, "--json")
	want(exitDone, "the backup is whole", nil, "verify", filepath.Join(dir, name))
	want(exitDone, "the backup is whole", content, "verify", "-")
	want(exitBad, "cut off", content[:len(content)-1], "verify", "-")
	want(exitFailed, "encrypted", []byte("age-encryption.org/v1\n"), "verify", "-")
}
