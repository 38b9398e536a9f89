package backups

import (
	"slices"
	"testing"
	"time"
)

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

// Nodes that stop together write under one claim. Their files count as one if they have the same content.
func TestSurplusCountsTwinsOnce(t *testing.T) {
	for digest, want := range map[uint64]int{1: 0, 2: 1} {
		k := &Keeper{Config: Config{Keep: 2}, writesFrom: time.Now().Add(-2 * probation)}
		files := []File{File{number: 2, index: 2, digest: 1}.named(), File{number: 2, index: 1, digest: digest}.named(), File{number: 1, digest: 1}.named()}
		if got := k.surplus(files, time.Now()); len(got) != want {
			t.Errorf("of %v, it removes %v", files, got)
		}
	}
}
