package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A deleted job with more versions than one entry may take away is forgotten in steps. One of
// the same name that is put between two of them goes on with its versions, and one that is put
// after the last begins anew. Nothing is left that it does not know of, and the digest is right.
func TestForgetManyVersions(t *testing.T) {
	s := newScenario(t, 1)
	version := uint64(0)
	put := func() uint64 {
		t.Helper()
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", BaseVersion: version, Definition: &store.Definition{
			Handler: "h", Priority: int32(len(s.logs)),
		}}}})[0]
		if res.Code != command.Code_CODE_OK || !res.Changed {
			t.Fatalf("put at version %d: %v", version, res)
		}
		version = res.Version
		return version
	}
	remove := func() {
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}})
		version = 0
	}
	prune := func() (gone bool) {
		s.now++
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now}}})
		rec, _ := s.state("j")
		return rec == nil
	}
	for range command.SweepMax + 10 {
		put()
	}
	remove()
	if prune() {
		t.Fatal("one entry took all versions away")
	}
	if n := put(); n != command.SweepMax+12 { // the deletion is one, too
		t.Errorf("put between two steps is version %d", n)
	}
	remove()
	for !prune() {
		if len(s.logs) > 2*command.SweepMax {
			t.Fatal("it is never forgotten")
		}
	}
	if n := put(); n != 1 {
		t.Errorf("put after the last step is version %d", n)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	if err := s.f.st.Verify(t.Context()); err != nil {
		t.Error(err)
	}
}

// A Prune that has listed more records than one entry may remove leaves the rest to the next one, also
// if it remembers how many unfinished executions it has passed.
func TestPruneFindsTheRestAgain(t *testing.T) {
	s := newTriggering(t)
	s.trigger(2*passedMin, "", func() int64 { return 1e6 * second }) // they wait at the front of the ledger
	for i := range 4 * companionsMax {                               // each keeps its payload for another run
		s.now += second
		exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "job-0", Execution: exec, HasPayload: true, Payload: []byte("p")}}},
			&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "job-0", Execution: exec, Terminate: true}}})
	}
	left, steps := s.prune(s.now+1, 0)
	if _, st := s.state("job-0"); len(left) != 0 || steps < 4 || st.LedgerFrom == "" {
		t.Errorf("%d ended records are left after %d steps; the next one looks from %q", len(left), steps, st.LedgerFrom)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// TestPruneVersions removes 1,200 versions in three steps, and keeps the one that an attempt uses.
func TestPruneVersions(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level4}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1, Handlers: []string{"h"}, Features: command.Level}}})
	for v := range uint64(1_200) {
		s.now += 1e9
		put := &command.Put{Job: "j", BaseVersion: v, Definition: &store.Definition{Handler: "h", Priority: int32(v)}}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: put}})
		if v == 99 {
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}}})
		}
	}
	prune := &command.Prune{Job: "j", KeepVersions: 10, ReplacedBefore: s.now - 19e9} // so the newest 21 stay
	var counts []uint64
	for range 3 {
		counts = append(counts, s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: prune}})[0].Count)
	}
	var kept []uint64
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Versions("j", 0, func(n uint64, _ *store.Version) (bool, error) {
			kept = append(kept, n)
			return true, nil
		})
	})
	if err != nil || len(kept) != 22 || kept[0] != 100 || kept[1] != 1_180 || !slices.Equal(counts, []uint64{500, 500, 0}) {
		t.Errorf("the commands answer %v, and leave %v (%v)", counts, kept, err)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}
