package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
)

// randomSort returns a sort with random entries of 10 bytes, and these in order.
func randomSort(t *testing.T, s *Store, runSize, entries int) (e *externalSort, sorted []string) {
	t.Helper()
	e, rnd := &externalSort{s: s, runSize: runSize}, rand.New(rand.NewPCG(1, 2))
	for range entries {
		sorted = append(sorted, fmt.Sprintf("%010d", rnd.Int32()))
		if err := e.add([]byte(sorted[len(sorted)-1])); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(sorted)
	return e, sorted
}

// A sort has less than a run in memory while it collects, and a small part of each run while it merges.
func TestExternalSortBoundsItsMemory(t *testing.T) {
	t.Parallel()
	const perRun, runs = 2_000, 10
	e, want := randomSort(t, open(t, Options{}), 10*perRun, runs*perRun+7)
	var got []string
	most := 0
	err := e.each(func(entry []byte) error {
		inMemory := len(e.unsorted.entries)
		for _, run := range e.runs {
			inMemory += len(run.all)
		}
		got, most = append(got, string(entry)), max(most, inMemory)
		return nil
	})
	if err := errors.Join(err, e.close()); err != nil || !slices.Equal(got, want) || most > 10*runs {
		t.Errorf("%d of %d entries, in order: %t; %d at once in memory: %v", len(got), len(want), slices.IsSorted(got), most, err)
	}
	if _, err := os.Stat(e.file.Name()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file stays: %v", err)
	}
}

// A sort loses no entries unnoticed, and leaves the rest of a disk to the scheduler.
func TestExternalSortOnABadDisk(t *testing.T) {
	t.Parallel()
	dir, disk := fastDir(t), newVolume(5<<30)
	s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, disk)})
	e, _ := randomSort(t, s, 1_000, 300)
	defer e.close()
	if _, err := e.file.WriteAt([]byte("damage"), e.frames.Size()/2); err != nil {
		t.Fatal(err)
	}
	if err := e.each(func([]byte) error { return nil }); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a damaged file: %v", err)
	}
	disk.free.Store(guardFloor / 2)
	if err := e.add(make([]byte, e.runSize)); !errors.Is(err, ErrDiskFull) {
		t.Errorf("on a full disk: %v", err)
	}
}
