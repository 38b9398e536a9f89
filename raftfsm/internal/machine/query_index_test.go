package machine

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func (s *scenario) queryIndex() (index *store.QueryIndex) {
	s.t.Helper()
	err := s.f.st.View(func(r *store.Reader) (err error) {
		index, err = r.QueryIndex()
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return index
}

func (s *scenario) raiseTo(level uint32) {
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level}}})
}

// TestQueryIndexReplacesFailureIndex: at level 5 a state gets the query index in steps, while jobs go on. Both
// indexes are exact after each entry, and the log gives the same bytes however it is batched or interrupted.
func TestQueryIndexReplacesFailureIndex(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 21)
	s.raiseTo(level4)
	s.entry(indexFailures(0))
	due := make([]int64, 200)
	for round := range 6 { // more records than the first step takes, which come before those of the other jobs
		for i := range due {
			due[i] = int64(1 + round*len(due) + i)
		}
		s.entry(
			&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "a", Definition: &store.Definition{Handler: "none"}}}},
			&command.Command{Now: s.now, Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "a", Id: "x", Due: due}}},
		)
	}
	for range 250 {
		s.step()
	}
	if _, entries := failureIndex(t, s.f.st); entries == 0 || s.queryIndex() != nil {
		t.Fatalf("at level 4 there are %d failures, and the query index is %v", entries, s.queryIndex())
	}
	s.raiseTo(level5)
	steps := 0
	for ; !s.queryIndex().GetComplete(); steps++ {
		s.step()
		s.entry(indexFailures(10))
		if err := errors.Join(s.auditFailures(), s.f.st.Verify(t.Context())); err != nil {
			t.Fatalf("after entry %d: %v", len(s.logs), err)
		}
	}
	if index, entries := failureIndex(t, s.f.st); index != nil || entries != 0 || steps < 10 {
		t.Fatalf("after %d steps, the index of failures is %v and has %d entries", steps, index, entries)
	}
	for range 100 {
		s.step()
	}
	if err := s.f.st.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := dump(t, s.f.st)
	sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(1, 2)))))
}

// TestQueryIndexOfBackup: the index covers a restored state, also if one log entry has all its parts.
func TestQueryIndexOfBackup(t *testing.T) {
	t.Parallel()
	old := newScenario(t, 22)
	old.raiseTo(level5)
	for range 200 {
		old.step()
	}
	prepared := old.preparedCopy(old.now)
	for _, oneEntry := range []bool{false, true} {
		s := newScenario(t, 23)
		s.now, s.inc["a"] = old.now, 1
		s.raiseTo(level5)
		s.entry(announced("a", 3))
		parts := loads(t, prepared, "restore", s.now)
		if oneEntry {
			s.entry(parts...)
			parts = nil
		}
		for _, c := range parts {
			s.entry(c)
		}
		if index := s.queryIndex(); !index.GetComplete() || index.Jobs == 0 {
			t.Fatalf("the index is %v", index)
		}
		if err := errors.Join(s.audit(), s.f.st.Verify(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
}
