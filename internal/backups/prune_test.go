package backups

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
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
func TestSurplusCountsDuplicatesOnce(t *testing.T) {
	for digest, want := range map[uint64]int{1: 0, 2: 1} {
		k := &Keeper{Config: Config{Keep: 2}, writesFrom: time.Now().Add(-2 * gracePeriod)}
		files := []File{File{number: 2, index: 2, digest: 1}.named(), File{number: 2, index: 1, digest: digest}.named(), File{number: 1, digest: 1}.named()}
		if got := k.surplus(files, time.Now()); len(got) != want {
			t.Errorf("of %v, it removes %v", files, got)
		}
	}
}

// A scheduler writes backups at random times, with quiet spells, and prunes after each. For each moment that KeepDays
// covers, there is still a backup that is no older than the newest before the full hour, or before the midnight.
func TestKeepDays(t *testing.T) {
	random := testseed.Rand(t)
	for _, days := range []int{1, 7} {
		k := &Keeper{Config: Config{Keep: 3, KeepDays: days}, written: map[string]bool{}}
		var all, stored []File // newest first
		newestBefore := func(files []File, at time.Time) File {
			if i := slices.IndexFunc(files, func(f File) bool { return f.Time.Before(at) }); i >= 0 {
				return files[i]
			}
			return File{}
		}
		now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		for n := range uint64(1500) {
			pause := time.Duration(1+random.IntN(6)) * 5 * time.Minute
			if random.IntN(200) == 0 {
				pause *= 200
			}
			now = now.Add(pause)
			f := File{number: n + 1, Time: now}.named()
			k.written[f.Name] = true
			all, stored = slices.Insert(all, 0, f), slices.Insert(stored, 0, f)
			surplus := k.surplus(stored, now)
			stored = slices.DeleteFunc(stored, func(f File) bool { return slices.Contains(surplus, f) })

			want := map[File]bool{{}: true}
			for _, f := range all[:min(len(all), k.Keep)] {
				want[f] = true
			}
			for hours := range 25 {
				want[newestBefore(all, now.Truncate(time.Hour).Add(-time.Duration(hours)*time.Hour))] = true
			}
			for back := range days + 1 {
				want[newestBefore(all, now.Truncate(day).AddDate(0, 0, -back))] = true
			}
			if len(stored) != len(want)-1 || slices.ContainsFunc(stored, func(f File) bool { return !want[f] }) {
				t.Fatalf("with KeepDays %d, at %v: %d files, want %d: %v", days, now, len(stored), len(want)-1, stored)
			}
		}
	}
}

// Backups that are set aside stay for KeepDays, and take the place of no other.
func TestSurplusOfFilesThatAreSetAside(t *testing.T) {
	now := time.Now()
	for age, want := range map[time.Duration]int{3*day - time.Second: 0, 3 * day: 1} {
		k := &Keeper{Config: Config{Keep: 2, KeepDays: 3}, writesFrom: now.Add(-2 * gracePeriod)}
		files := []File{{number: 3, Time: now}, {number: 2, Time: now, SetAside: true, setAsideAt: now.Add(-age)}, {number: 1, Time: now}}
		if got := k.surplus(files, now); len(got) != want || want == 1 && got[0] != files[1] {
			t.Errorf("after %v, it removes %v", age, got)
		}
	}
}
