package backups

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/backup"
)

// FuzzParseName: a name counts as a backup only if it is exactly what a writer produces.
func FuzzParseName(f *testing.F) {
	f.Add("chronos-0000000012-20261226T031200Z-4711-180747a898c84e1-dc6acfac00-431ce5a4620db717.backup")
	f.Add("chronos-12-20261226T031200Z-4711-1-1-1.backup.tmp")
	f.Add("notes.txt")
	f.Fuzz(func(t *testing.T, name string) {
		if file, ok := parseName(name); ok && (file.Name != name || file.named() != file) {
			t.Errorf("%q is read as %+v", name, file)
		}
	})
}

// TestOrder: claims and the log order the files, not clocks or digits.
func TestOrder(t *testing.T) {
	now := time.Now()
	want := []File{File{number: 2, index: 10, Time: now.Add(-time.Hour)}.named(), File{number: 2, index: 9, Time: now}.named(), File{number: 1, index: 99, Time: now}.named()}
	if got := parseNames([]string{want[2].Name, want[0].Name + ".copy", want[1].Name, want[0].Name}); !slices.Equal(got, want) {
		t.Errorf("%v", got)
	}
}

// TestSurplus: how many files go if two stay. Each has a writer and an age in minutes.
func TestSurplus(t *testing.T) {
	now := time.Now()
	const self, other, third = 1, 2, 3
	for name, c := range map[string]struct {
		files [][2]int64
		want  int
	}{
		"own":                        {[][2]int64{{self, 0}, {self, 1}, {self, 2}, {self, 3}}, 2},
		"the other may object":       {[][2]int64{{self, 0}, {self, 1}, {self, 2}, {other, 300}, {other, 400}}, 1},
		"short-lived predecessors":   {[][2]int64{{self, 0}, {other, 70}, {other, 80}, {third, 90}, {third, 100}}, 2},
		"the successor is too young": {[][2]int64{{self, 0}, {other, 10}, {third, 90}, {third, 100}}, 0},
	} {
		k := &Keeper{Config: Config{Keep: 2}, written: map[string]bool{}, writesFrom: now}
		var files []File
		for i, f := range c.files {
			files = append(files, File{number: uint64(100 - i), since: f[0], Time: now.Add(-time.Duration(f[1]) * time.Minute)}.named())
			if f[0] == self {
				k.written[files[i].Name] = true
			}
		}
		if got := k.surplus(files, now); len(got) != c.want {
			t.Errorf("%s: %v", name, got)
		}
		k.restoredAt = now.Add(-59 * time.Minute)
		if got := k.surplus(files, now); slices.ContainsFunc(got, func(f File) bool { return f.since != self }) {
			t.Errorf("%s, soon after a restore: %v", name, got)
		}
	}
}

// rudeStore's Put does what a test says, without regard to its context.
type rudeStore struct {
	backup.Store
	put func()
}

func (s rudeStore) Put(context.Context, string, io.Reader) error {
	s.put()
	return nil
}

// TestRudeStore: a store that hangs, panics or does not read fails the backup, and nothing else.
func TestRudeStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		for name, rude := range map[string]func(){"hangs": func() { <-release }, "panics": func() { panic("boom") }, "does not read": func() {}} {
			err := put(t.Context(), rudeStore{put: rude}, "name", func(w io.Writer) error {
				_, err := w.Write([]byte("content"))
				return err
			})
			if err == nil || errors.Is(err, errStalled) != (name == "hangs") {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
