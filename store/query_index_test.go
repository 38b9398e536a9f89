package store

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/record"
)

// indexedStore returns a store whose query index is complete.
func indexedStore(t testing.TB) *Store {
	t.Helper()
	s := open(t, Options{InMemory: true})
	change(t, s, func(tx *Tx) error {
		_, err := tx.ExtendQueryIndex(1, 1, nil)
		return err
	})
	return s
}

// TestCrowdChangesFewIndexRecords: the index does not cost a record for each execution.
func TestCrowdChangesFewIndexRecords(t *testing.T) {
	const crowd, due = 2000, 9 * 60 * minute
	s := indexedStore(t)
	for _, x := range []*Execution{
		{Due: due, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ROOM},
		{Due: due, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ASSIGNED},
		{Due: due, Status: Status_STATUS_SUCCEEDED, EndedAt: due + minute/2},
	} {
		change(t, s, func(tx *Tx) (err error) {
			for i := range crowd {
				err = errors.Join(err, tx.PutExecution(fmt.Sprintf("customer/%07d", i), ScheduledKey(due, uint64(i)), x))
			}
			err = errors.Join(err, tx.UpdateQueryIndex())
			if written, _ := tx.Size(); written == crowd || written > crowd+crowd/25 {
				t.Errorf("%d executions became %v in %d records", crowd, x, written)
			}
			if left := slices.Concat(tx.cache.index.changes[:]...); len(left) > 0 {
				t.Errorf("%d changes stay in memory, and are made again at each update", len(left))
			}
			return err
		})
	}
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestUndoneWritesLeaveIndex: a write that is undone does not reach the index.
func TestUndoneWritesLeaveIndex(t *testing.T) {
	s, x := indexedStore(t), &Execution{Due: 1, Origin: Origin_ORIGIN_TRIGGER, Status: Status_STATUS_PENDING, Group: "g"}
	change(t, s, func(tx *Tx) error {
		err := tx.PutExecution("j", "kept", x)
		mark := tx.Mark()
		err = errors.Join(err, tx.DeleteExecution("j", "kept"), tx.PutExecution("j", "undone", x))
		tx.Undo(mark)
		return err
	})
	if err := s.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestVerifyComparesQueryIndex: an index that differs from the records is damage, although the digest is right.
func TestVerifyComparesQueryIndex(t *testing.T) {
	x := &Execution{Due: 1, Origin: Origin_ORIGIN_TRIGGER, Status: Status_STATUS_PENDING, Key: "k"}
	s := indexedStore(t)
	change(t, s, func(tx *Tx) error {
		return errors.Join(tx.PutJob("j", &Job{Version: 1}), tx.PutSchedule("j", &Schedule{Paused: true}), tx.PutExecution("j", "x", x))
	})
	paused, jobs := JobPaused.set(), &record.IndexPage{Entries: appendEntry(nil, nil, []byte("j"))}
	name := append(appendNamePrefix(nil, ByKey, []byte("k")), PositionOf(1, "j", "x")...)
	waiting := &record.IndexPage{Entries: appendEntry(nil, nil, []byte(PositionOf(1, "j", "x")+"\x00\x00"))}
	type records = map[string]Message // nil deletes
	put := func(all records) {
		change(t, s, func(tx *Tx) (err error) {
			for key, m := range all {
				if m == nil {
					err = errors.Join(err, tx.Delete([]byte(key)))
				} else {
					err = errors.Join(err, tx.Put([]byte(key), m))
				}
			}
			return err
		})
	}
	for fault, c := range map[string]struct{ damage, repair records }{
		"no execution": {records{string(setWaiting.lastPageKey()): nil}, records{string(setWaiting.lastPageKey()): waiting}},
		"no job":       {records{string(paused.lastPageKey()): nil}, records{string(paused.lastPageKey()): jobs}},
		"no name":      {records{string(name): nil}, records{string(name): empty}},
		"short key":    {records{prefixOrder: jobs}, records{prefixOrder: nil}},
		"wrong page": {
			records{string(paused.lastPageKey()): nil, string(paused.pageKey([]byte("a"))): jobs},
			records{string(paused.lastPageKey()): jobs, string(paused.pageKey([]byte("a"))): nil},
		},
	} {
		if put(c.damage); !errors.Is(s.Verify(t.Context()), ErrCorrupt) {
			t.Errorf("%s: that is not taken for damage", fault)
		}
		put(c.repair)
		if err := s.Verify(t.Context()); err != nil {
			t.Fatalf("%s, repaired: %v", fault, err)
		}
	}
	change(t, s, func(tx *Tx) error {
		defer tx.cache.index.forget() // or the commit would correct the counts
		return tx.Put(keyQueryIndex, &QueryIndex{Complete: true, Jobs: 2, Paused: 1})
	})
	if !errors.Is(s.Verify(t.Context()), ErrCorrupt) {
		t.Error("a wrong count is not taken for damage")
	}

	put(records{string(setWaiting.lastPageKey()): jobs})
	err := s.View(func(r *Reader) error {
		_, _, err := r.WaitingCursor(Always).Below(PositionAfter(Always.To))
		return err
	})
	if !errors.Is(err, ErrCorrupt) {
		t.Errorf("reading an entry that is too short: %v", err)
	}
}

// TestConditionsOfSchedule: the index reads each field that makes a job active, paused or failing, and no other.
func TestConditionsOfSchedule(t *testing.T) {
	fields := (&Schedule{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		st := &Schedule{}
		goldenFill(st.ProtoReflect(), 0)
		st.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
			if f != fields.Get(i) {
				st.ProtoReflect().Clear(f)
			}
			return true
		})
		value, err := codec.Seal(nil, st)
		if err != nil {
			t.Fatal(err)
		}
		got := conditionsOfSchedule(value)
		if got.has(JobActive) != (Unfinished(st) > st.WaitingTriggers) || got.has(JobPaused) != st.Paused || got.has(JobFailing) != (st.Failures > 0) {
			t.Errorf("%v has the conditions %b", st, got)
		}
	}
}

// BenchmarkQueryIndex lets crowds wait, run and end, with and without the index. The difference is what the index
// costs an execution, apart from writing its pages to disk.
func BenchmarkQueryIndex(b *testing.B) {
	const crowd, perEntry = 50_000, 500
	for _, indexed := range []bool{false, true} {
		b.Run(fmt.Sprint("indexed=", indexed), func(b *testing.B) {
			s := open(b, Options{InMemory: true})
			if indexed {
				s = indexedStore(b)
			}
			due := int64(0)
			for b.Loop() {
				due += minute
				for step, x := range []*Execution{
					{Due: due, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ROOM},
					{Due: due, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ASSIGNED},
					{Due: due, Status: Status_STATUS_SUCCEEDED, EndedAt: due + minute/2},
				} {
					exec, st := ScheduledKey(due, 1), &Schedule{LastDue: due, Active: uint64(1 - step/2)}
					for first := 0; first < crowd; first += perEntry {
						change(b, s, func(tx *Tx) (err error) {
							for i := first; i < first+perEntry && err == nil; i++ {
								id := fmt.Sprintf("customer/%07d", i)
								err = errors.Join(tx.PutExecution(id, exec, x), tx.PutSchedule(id, st))
							}
							return err
						})
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*crowd), "ns/execution")
		})
	}
}
