package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// Reads in order find what lookups find: across flushes, deletions, commits in memory, gaps and steps back.
func TestInOrderAgreesWithLookups(t *testing.T) {
	s, err := Open(Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	const jobs = 2_000
	random, want := rand.New(rand.NewPCG(1, 1)), map[string]uint64{}
	for round := range uint64(6) {
		tx := s.Begin()
		for range jobs / 2 {
			id := fmt.Sprintf("%05d", random.IntN(jobs))
			if want[id] = (round + 1) * uint64(random.IntN(2)); want[id] == 0 {
				err = tx.DeleteSchedule(id)
			} else {
				err = tx.PutSchedule(id, &Schedule{Runs: want[id]})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		tx.Applied().Index++
		if err = tx.Commit(); err == nil && round < 4 {
			err = s.Flush()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, maxStep := range []int{1, 3, 80} {
		err = s.View(func(r *Reader) error {
			r.InOrder()
			for n, i := 0, 0; n < 2*jobs; n, i = n+1, (i+1+random.IntN(maxStep))%(jobs+10) {
				if random.IntN(50) == 0 {
					i = max(i-random.IntN(5), 0)
				}
				id := fmt.Sprintf("%05d", i)
				if got, err := r.Schedule(id); err != nil || got.GetRuns() != want[id] {
					return fmt.Errorf("%s has %v, want %d runs: %w", id, got, want[id], err)
				}
			}
			return nil
		})
		if err != nil {
			t.Errorf("steps up to %d: %v", maxStep, err)
		}
	}
}
