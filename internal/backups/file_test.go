package backups

import (
	"slices"
	"testing"
	"time"
)

// FuzzParseName: a name counts as a backup only if it is exactly what a writer produces.
func FuzzParseName(f *testing.F) {
	f.Add("chronos-0000000012-20261226T031200Z-4711-180747a898c84e1-dc6acfac00-431ce5a4620db717.backup")
	f.Add("chronos-12-20261226T031200Z-4711-1-1-1.backup.tmp")
	f.Add("chronos-0000000000-20261226T031200Z-4711-180747a898c84e1-dc6acfac00-431ce5a4620db717.unclaimed.backup")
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
