package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// Wherever a reader begins and ends, it gets the due index as if each entry had a record.
func TestDueIndexAgainstModel(t *testing.T) {
	s, rnd := open(t, Options{InMemory: true}), rand.New(rand.NewPCG(1, 2))
	randomEntry := func() DueEntry {
		return DueEntry{At: []int64{-5, 7, 8, math.MaxInt64}[rnd.IntN(4)], Kind: DueKind(rnd.IntN(3)), Job: fmt.Sprint(rnd.IntN(900), "/customer")}
	}
	compare := func(a, b DueEntry) int { return bytes.Compare(appendDueKey(nil, a), appendDueKey(nil, b)) }
	ticks, others := map[string]DueEntry{}, map[DueEntry]bool{}
	write := func(tx *Tx) error {
		e := randomEntry()
		if e.Kind != DueTick {
			e.Kind, e.Exec = DueReady, "x"
			others[e] = true
			return tx.PutDue(e)
		}
		err := tx.DeleteDue(ticks[e.Job])
		ticks[e.Job] = e
		switch rnd.IntN(8) {
		case 0:
			delete(ticks, e.Job)
			return errors.Join(err, tx.DeleteSchedule(e.Job))
		case 1:
			return errors.Join(err, tx.PutSchedule(e.Job, &Schedule{Generation: 1, NextDue: e.At}), tx.PutDue(e))
		}
		return errors.Join(err, tx.PutSchedule(e.Job, &Schedule{Generation: 1, NextDue: e.At, NextDueIsPacked: true}))
	}
	for step := range 40 {
		change(t, s, func(tx *Tx) (err error) {
			for range 1 + rnd.IntN(150) {
				err = errors.Join(err, write(tx))
			}
			return err
		})
		all := slices.SortedFunc(slices.Values(slices.Concat(slices.Collect(maps.Values(ticks)), slices.Collect(maps.Keys(others)))), compare)
		err := s.View(func(r *Reader) (err error) {
			for range 20 {
				from, most := randomEntry(), 1+rnd.IntN(2)*rnd.IntN(len(all)+1)
				if from.Exec = "x"[rnd.IntN(2):]; rnd.IntN(2) == 0 && len(all) > 0 {
					from = all[rnd.IntN(len(all))]
				}
				first, exists := slices.BinarySearchFunc(all, from, compare)
				var got []DueEntry
				err = errors.Join(err, r.DueFrom(from, func(e DueEntry) (bool, error) {
					got = append(got, e)
					return len(got) < most, nil
				}))
				if want := all[first:min(len(all), first+most)]; !slices.Equal(got, want) {
					t.Fatalf("step %d: from %v there are %d entries, want %d:\n%.300s\n%.300s", step, from, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
				}
				if has, err := r.HasDue(from); has != exists || err != nil {
					t.Fatalf("step %d: HasDue(%v) = %t, %v", step, from, has, err)
				}
			}
			return err
		})
		if err := errors.Join(err, s.Verify(t.Context())); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
	if pages := pagesOf(t, s, setTicks); pages < 4 {
		t.Errorf("the set has %d pages: that shows little", pages)
	}
}

func pagesOf(t *testing.T, s *Store, set setID) (n int) {
	t.Helper()
	err := s.Dump(func(key, _ []byte) error {
		if bytes.HasPrefix(key, set.prefix()) {
			n++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A lost page would stop jobs, or leave attempts to nobody, without a word. These sets need no query index.
func TestVerifyNoticesLostPage(t *testing.T) {
	for _, set := range []setID{setTicks, setLocks} {
		s := open(t, Options{InMemory: true})
		change(t, s, func(tx *Tx) error {
			return errors.Join(tx.PutSchedule("j", &Schedule{NextDue: 1, NextDueIsPacked: true}),
				tx.PutExecution("j", "x", &Execution{Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ASSIGNED, LockMode: LockMode_LOCK_MODE_SHARED}))
		})
		if err := s.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		change(t, s, func(tx *Tx) error { return tx.Delete(set.lastPageKey()) })
		if err := s.Verify(t.Context()); !errors.Is(err, ErrCorrupt) {
			t.Errorf("without the page %q: %v", set.lastPageKey(), err)
		}
	}
}

func TestTicksOfGroupsLeaveNoNameBehind(t *testing.T) {
	s, rnd := open(t, Options{InMemory: true}), rand.New(rand.NewPCG(1, 2))
	name := func(i int) string { return fmt.Sprintf("%03d@example.com", i) }
	scheduled := map[string]bool{}
	for step := range 20 {
		change(t, s, func(tx *Tx) (err error) {
			for range 300 {
				group := name(rnd.IntN(600))
				if scheduled[group] {
					delete(scheduled, group)
					err = errors.Join(err, tx.DeleteGroupSchedule("j", group))
					continue
				}
				scheduled[group] = true
				err = errors.Join(err, tx.PutGroupSchedule("j", group, &GroupSchedule{State: &Schedule{NextDue: 7, NextDueIsPacked: true}}))
			}
			return err
		})
		var state []byte
		dumpErr := s.Dump(func(key, value []byte) error {
			state = append(append(state, key...), value...)
			return nil
		})
		for i := range 600 {
			if !scheduled[name(i)] && bytes.Contains(state, []byte(name(i))) {
				t.Fatalf("step %d: the state still has %s", step, name(i))
			}
		}
		want := slices.Sorted(maps.Keys(scheduled))[step:]
		var got []string
		err := s.View(func(r *Reader) error {
			return r.DueFrom(DueEntry{At: 7, Kind: DueTick, Job: "j", Exec: want[0]}, func(e DueEntry) (bool, error) {
				got = append(got, e.Exec)
				return r.HasDue(e)
			})
		})
		if err := errors.Join(err, dumpErr, s.Verify(t.Context())); err != nil || !slices.Equal(got, want) {
			t.Fatalf("step %d: %d of %d groups are due: %v", step, len(got), len(want), err)
		}
	}
	if pages := pagesOf(t, s, setTicks); pages < 4 {
		t.Errorf("the set has %d pages: that shows little", pages)
	}
}
