package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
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
	want(exitUsage, "or the --server", nil, "list")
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
	want(exitDone, fmt.Sprint(" ", len(content), " "), nil, "list", dir)
	want(exitDone, `"`+name+`"`, nil, "list", dir, "--json")
	want(exitDone, "the backup is whole", nil, "verify", filepath.Join(dir, name))
	want(exitDone, "the backup is whole", content, "verify", "-")
	want(exitBad, "cut off", content[:len(content)-1], "verify", "-")
	want(exitFailed, "encrypted", []byte("age-encryption.org/v1\n"), "verify", "-")
}

func TestBackupsListOfServer(t *testing.T) {
	opts := chronos.Options{Backups: &chronos.Backups{Store: backup.Dir(t.TempDir())}}
	rig.InMemory(t, opts, func(r *rig.Node) {
		t, w := r.T, atSurvivor(r.T, r.Scheduler)
		wantText(t, w.want(exitDone, "backups", "list"), "the store has no automatic backups")
		wantText(t, w.want(exitDone, "backups", "list", "--json"), "[]")
		time.Sleep(time.Second) // after the first look at the store
		r.MustPut(chronos.Job{})
		time.Sleep(89 * time.Second)
		name := r.Status().Backup.Name
		wantText(t, w.want(exitDone, "backups", "list"), "TIME AGE FILE", "2000-01-01T00:01:00Z 30s ago "+name)
		if out := w.want(exitDone, "backups", "list", "--json"); !strings.Contains(out, name) || strings.Contains(out, "bytes") {
			t.Error(out)
		}
		w.want(exitUsage, "backups", "list", "--dir", t.TempDir())
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		wantText(r.T, atSurvivor(r.T, r.Scheduler).want(exitFailed, "backups", "list"), "has to set Options.Backups")
	})
}

// One can go back as the help says, and both forms of the list then show what is set aside.
func TestBackupsListAfterGoingBack(t *testing.T) {
	dir := t.TempDir()
	options := chronos.Backups{Store: backup.Dir(dir), Interval: time.Minute, Restore: &chronos.RestoreOptions{}}
	rig.InMemory(t, chronos.Options{Backups: &options}, func(r *rig.Node) {
		t := r.T
		for _, id := range []string{"good", "bad"} {
			r.MustPut(chronos.Job{ID: id})
			time.Sleep(90 * time.Second)
		}
		var before []listedBackup
		r.Must(json.Unmarshal([]byte(atSurvivor(t, r.Scheduler).want(exitDone, "backups", "list", "--json")), &before))
		options.RestoreBefore = before[0].Time
		r.StopFor(time.Second)
		r.MustGet("good")
		w := atSurvivor(t, r.Scheduler)
		for _, args := range [][]string{{"backups", "list"}, {"backups", "list", dir}} {
			out := w.want(exitDone, args...)
			if wantText(t, out, "STATE FILE", "set aside "+before[0].Name, before[1].Name); strings.Count(out, "set aside") != 1 {
				t.Error(out)
			}
		}
	})
}
