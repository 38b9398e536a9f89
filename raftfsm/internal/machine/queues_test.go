package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// What an entry has read ahead stays the beginning of the queue, however the queue changes.
func TestQueueHeadFollowsChanges(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 1)
	tx := s.f.st.Begin()
	defer tx.Discard()
	e := &entry{m: s.f.Machine, tx: transaction{tx}, eff: &command.Effects{}, applied: tx.Applied()}
	for step := range 2_000 {
		all, err := e.queueHead("q", workMax)
		if err != nil {
			t.Fatal(err)
		}
		first, err := e.queueHead("q", 1)
		if err != nil || len(first) != min(len(all), 1) || len(all) > 0 && first[0] != all[0] {
			t.Fatalf("step %d: the first of %v is %v (%v)", step, all, first, err)
		}
		before := e.savepoint()
		switch n := s.pick(10); {
		case len(all) == 0 || n < 4:
			err = e.insertIntoQueue(store.WaitingEntry{Class: "q", Rank: int64(step), Job: "j", Exec: "last"})
		case n == 4:
			err = e.insertIntoQueue(store.WaitingEntry{Class: "q", Rank: int64(step - s.pick(20)), Job: "j", Exec: store.KeyFloor(int64(step))})
		case n == 5:
			err = e.deleteFromQueue(all[s.pick(len(all))])
		default:
			err = e.deleteFromQueue(all[0])
		}
		if err != nil {
			t.Fatal(err)
		}
		if s.pick(20) == 0 {
			e.undo(before)
		}
	}
}
