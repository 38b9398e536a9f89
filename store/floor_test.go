package store

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// A floored is a kind of range whose entries are numbered.
type floored struct {
	put, remove func(tx *Tx, job string, n int) error
	list        func(tx *Tx, job string, each func(n int) bool) error
}

func waitingNumber(class string, n int) WaitingEntry {
	return WaitingEntry{Class: class, Rank: int64(n), Job: "j", Exec: "x"}
}

func memberNumber(job string, n int) Member {
	return Member{Group: GroupID{Job: job, Name: fmt.Sprintf("%04d", n)}, List: LineList, Position: uint64(n)}
}

var flooredRanges = map[string]floored{
	"queue": {
		func(tx *Tx, job string, n int) error { return tx.PutWaiting(waitingNumber(job, n)) },
		func(tx *Tx, job string, n int) error { return tx.DeleteWaiting(waitingNumber(job, n)) },
		func(tx *Tx, job string, each func(int) bool) error {
			return tx.Waiting(job, func(w WaitingEntry) (bool, error) { return each(int(w.Rank)), nil })
		},
	},
	"active": {
		func(tx *Tx, job string, n int) error {
			return tx.PutActive(job, KeyFloor(int64(n)), &Active{Token: uint64(n)})
		},
		func(tx *Tx, job string, n int) error { return tx.DeleteActive(job, KeyFloor(int64(n))) },
		func(tx *Tx, job string, each func(int) bool) error {
			return tx.Active(job, "", "", func(_, _ string, a *Active) (bool, error) { return each(int(a.Token)), nil })
		},
	},
	"waiting triggers": {
		func(tx *Tx, job string, n int) error { return tx.PutWaitingTrigger(job, TriggerEntry{int64(n), "x"}) },
		func(tx *Tx, job string, n int) error {
			return tx.DeleteWaitingTrigger(job, TriggerEntry{int64(n), "x"})
		},
		func(tx *Tx, job string, each func(int) bool) error {
			return tx.WaitingTriggers(job, TriggerEntry{At: math.MinInt64}, func(e TriggerEntry) (bool, error) { return each(int(e.At)), nil })
		},
	},
	"ended triggers": {
		func(tx *Tx, job string, n int) error {
			return tx.PutEndedTrigger(job, TimedTrigger, TriggerEntry{int64(n), "x"})
		},
		func(tx *Tx, job string, n int) error {
			return tx.DeleteEndedTrigger(job, TimedTrigger, TriggerEntry{int64(n), "x"})
		},
		func(tx *Tx, job string, each func(int) bool) error {
			return tx.EndedTriggers(job, TimedTrigger, func(e TriggerEntry) (bool, error) { return each(int(e.At)), nil })
		},
	},
	"lines": {
		func(tx *Tx, job string, n int) error { return tx.InsertMember(memberNumber(job, n)) },
		func(tx *Tx, job string, n int) error { return tx.DeleteMember(memberNumber(job, n)) },
		func(tx *Tx, job string, each func(int) bool) error {
			return tx.MembersOfJob(Member{Group: GroupID{Job: job}, List: LineList}, func(m Member) bool { return each(int(m.Position)) })
		},
	},
}

func (f floored) all(t *testing.T, tx *Tx, job string) (found []int) {
	t.Helper()
	if err := f.list(tx, job, func(n int) bool { found = append(found, n); return true }); err != nil {
		t.Fatal(err)
	}
	return found
}

// A scan finds all records of its range, whatever was written, undone, discarded or scanned before.
func TestFloorHidesNothing(t *testing.T) {
	t.Parallel()
	s := open(t, Options{InMemory: true, NoCompaction: true})
	for name, f := range flooredRanges {
		random := rand.New(rand.NewPCG(testseed.Seed(t), 1))
		tx, live := s.Begin(), map[int]bool{}
		committed, marked, mark := maps.Clone(live), maps.Clone(live), tx.Mark()
		for step := range 2_000 {
			var err error
			switch n, what := random.IntN(5), random.IntN(13); {
			case what < 6 && live[n]:
				delete(live, n)
				err = f.remove(tx, "j", n)
			case what < 3:
				live[n], err = true, f.put(tx, "j", n)
			case what == 6:
				marked, mark = maps.Clone(live), tx.Mark()
			case what == 7:
				tx.Undo(mark)
				live = maps.Clone(marked)
			case what == 8:
				if n > 1 {
					committed, err = live, tx.Commit()
				}
				tx.Discard()
				tx = s.Begin()
				live, marked, mark = maps.Clone(committed), maps.Clone(committed), tx.Mark()
			case what == 9: // from the middle
				var got []int
				from := waitingNumber("j", n)
				err = tx.waiting(jobPrefix(prefixWaiting, from.Class), waitingKey(from), func(w WaitingEntry) (bool, error) { got = append(got, int(w.Rank)); return true, nil })
				if want := slices.DeleteFunc(slices.Sorted(maps.Keys(live)), func(k int) bool { return k < n }); name == "queue" && !slices.Equal(got, want) {
					t.Fatalf("step %d: the scan from %d finds %v, want %v", step, n, got, want)
				}
			case what == 10: // a range whose name begins alike has a floor of its own
				if err = f.put(tx, "jj", n); err == nil && len(f.all(t, tx, "jj")) != 1 {
					t.Fatalf("%s, step %d: the other range has %v", name, step, f.all(t, tx, "jj"))
				}
				err = errors.Join(err, f.remove(tx, "jj", n))
			default:
				if got, want := f.all(t, tx, "j"), slices.Sorted(maps.Keys(live)); !slices.Equal(got, want) {
					t.Fatalf("%s, step %d: the scan finds %v, want %v", name, step, got, want)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		tx.Discard()
	}
}

// A range that is consumed from its beginning takes linear work, also when it was empty in between.
func TestScansPassEachDeletedKeyOnce(t *testing.T) {
	t.Parallel()
	s := open(t, Options{InMemory: true, NoCompaction: true})
	const entries = 200
	for name, f := range flooredRanges {
		tx := s.Begin()
		for n := range entries {
			err := f.put(tx, "j", n)
			if got := f.all(t, tx, "j"); len(got) != 1 || err != nil {
				t.Fatalf("%s has %v: %v", name, got, err)
			}
			if err := f.remove(tx, "j", n); err != nil || n%2 == 0 && len(f.all(t, tx, "j")) > 0 {
				t.Fatalf("%s is not empty: %v", name, err)
			}
		}
		if tx.Steps() > 5*entries {
			t.Errorf("%s: %d entries take %d steps", name, entries, tx.Steps())
		}
		tx.Discard()
	}
}

// A million ranges do not leave a million floors, and one that is in use keeps its own.
func TestFloorsAreBounded(t *testing.T) {
	t.Parallel()
	f := newFloors()[prefixWaiting]
	busy, floor := jobPrefix(prefixWaiting, "busy"), waitingKey(waitingNumber("busy", 7))
	for n := range 5 * floorsKept {
		if n%(floorsKept-1) == 0 {
			f.raise(busy, floor)
		}
		f.raise(jobPrefix(prefixWaiting, fmt.Sprint(n)), []byte(emptyRange))
		if kept := len(f.recent) + len(f.older); kept > 2*floorsKept || !slices.Equal(f.of(busy), floor) {
			t.Fatalf("after %d ranges, %d floors are kept, and that of the busy one is %q", n, kept, f.of(busy))
		}
	}
	f.recent, f.older = map[string]string{}, f.recent
	f.lower(&cachedRecord{name: string(waitingKey(waitingNumber("busy", 3)))})
	if got := f.of(busy); string(got) > string(waitingKey(waitingNumber("busy", 3))) {
		t.Errorf("an older floor stays above a new record: %q", got)
	}
}

func TestFirstWaiting(t *testing.T) {
	t.Parallel()
	s, queue := open(t, Options{InMemory: true, NoCompaction: true}), flooredRanges["queue"]
	for _, step := range []struct{ put, remove, want int }{{5, 0, 5}, {8, 5, 8}, {2, 0, 2}, {0, 2, 8}, {0, 8, 0}, {9, 0, 9}} {
		tx := s.Begin()
		err := errors.Join(queue.put(tx, "q", step.put), queue.remove(tx, "q", step.remove), queue.remove(tx, "q", 0))
		queue.all(t, tx, "q")
		err = errors.Join(err, tx.Commit(), s.View(func(r *Reader) error {
			first, ok, err := r.FirstWaiting("q")
			if first.Rank != int64(step.want) || ok != (step.want != 0) {
				t.Errorf("%+v: the first is %v, %t", step, first, ok)
			}
			return err
		}))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// That a reader begins at the floor shows when the open transaction has raised it.
func TestFirstWaitingBeginsAtFloor(t *testing.T) {
	t.Parallel()
	s, queue := open(t, Options{InMemory: true, NoCompaction: true}), flooredRanges["queue"]
	wantFirst := func(when string, want int64) {
		t.Helper()
		var first WaitingEntry
		if err := s.View(func(r *Reader) (err error) { first, _, err = r.FirstWaiting("q"); return err }); err != nil || first.Rank != want {
			t.Errorf("%s, the first is %v: %v", when, first, err)
		}
	}
	tx := s.Begin()
	if err := errors.Join(queue.put(tx, "q", 1), queue.put(tx, "q", 2), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	tx = s.Begin()
	if err := queue.remove(tx, "q", 1); err != nil {
		t.Fatal(err)
	}
	queue.all(t, tx, "q")
	wantFirst("while a transaction removes one", 2)
	tx.Discard()
	wantFirst("after it is discarded", 1)
}

func waitingKey(w WaitingEntry) []byte { return appendWaitingKey(nil, w) }
