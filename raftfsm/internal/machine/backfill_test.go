package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// TestBackfillLooksThrough: a backfill makes what is not there, however much else the ledger has
// between, and nothing twice. What has ended is not in memory any more: it has to be found.
func TestBackfillLooksThrough(t *testing.T) {
	const sec = int64(1e9)
	s := newScenario(t, 1)
	first := s.now - 1000*sec
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", NextDue: s.now + sec, Definition: &store.Definition{
		Schedule: "@every 1s", Handler: "h", Overlap: store.Overlap_OVERLAP_SKIP, Retry: &store.Retry{MaxAttempts: 1, Initial: 1e9, Multiplier: 2, Max: 60e9},
	}}}})
	backfill := func(id string, from, step, n int64) uint64 {
		var due []int64
		for i := range n {
			due = append(due, first+(from+(n-1-i)*step)*sec) // latest first
		}
		return s.entry(&command.Command{Now: s.now, Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "j", Id: id, Due: due}}})[0].Count
	}
	for _, one := range []struct {
		id            string
		from, step, n int64
		made          uint64
	}{
		{"a", 0, 10, 40, 40},
		{"a", 0, 10, 40, 0},     // all of it is there
		{"a", 5, 5, 40, 20},     // half of it
		{"b", 0, 1, 500, 500},   // beside the others
		{"a", 0, 5, 100, 40},    // much else between, and sixty are there
		{"a", 0, 5, 100, 0},     // and so is the rest
		{"b", 495, 1, 20, 15},   // only its end is new
		{"a", 900, 1, 3, 3},     // few
		{"a", 899, 1, 5, 2},     // some of them
		{"c", 700, 1, 100, 100}, // where nothing is
	} {
		if made := backfill(one.id, one.from, one.step, one.n); made != one.made {
			t.Errorf("%+v made %d", one, made)
		}
		if err := s.audit(); err != nil {
			t.Fatalf("%+v: %v", one, err)
		}
		if err := s.f.st.Verify(t.Context()); err != nil {
			t.Fatalf("%+v: %v", one, err)
		}
	}
}

// backfill creates executions, or cancels those of an earlier backfill.
func (s *scenario) backfill() *command.Command {
	job, id := s.job(), fmt.Sprint(s.pick(5))
	if s.level() >= level4 && s.pick(3) == 0 {
		return &command.Command{Body: &command.Command_CancelBackfill{CancelBackfill: &command.CancelBackfill{Job: job, Id: id, Started: s.pick(2) == 0}}}
	}
	return &command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{
		Job: job, Id: id, Due: []int64{s.now - 5e9, s.now - 4e9}, HasOverlap: true, Overlap: store.Overlap(s.pick(7)), Counted: s.level() >= level4 && s.pick(4) > 0,
	}}}
}

// TestCancelLargeBackfill cancels 10,000 executions, in entries that each change a limited number.
func TestCancelLargeBackfill(t *testing.T) {
	const n, sec = 10_000, int64(1e9)
	s := newScenario(t, 1)
	s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1, Handlers: []string{"h"}, Features: command.Level}}})
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", NextDue: s.now + sec, Definition: &store.Definition{Schedule: "@every 1s", Handler: "h"}}}})
	backfill := func(from int64) *command.Result {
		body := &command.Backfill{Job: "j", Id: "b", HasOverlap: true, Overlap: store.Overlap_OVERLAP_QUEUE, Counted: true}
		for i := range int64(250) {
			body.Due = append(body.Due, s.now+(from+i-2*n)*sec)
		}
		return s.entry(&command.Command{Now: s.now, Body: &command.Command_Backfill{Backfill: body}})[0]
	}
	for from := int64(0); from < n; from += 250 {
		if res := backfill(from); res.Count != 250 {
			t.Fatalf("created %d", res.Count)
		}
	}
	canceled, entries := uint64(0), 0
	for from := ""; entries == 0 || from != ""; entries++ {
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_CancelBackfill{CancelBackfill: &command.CancelBackfill{Job: "j", Id: "b", From: from}}})[0]
		if res.Count > command.MaxRecordsPerCommand {
			t.Fatalf("one entry canceled %d", res.Count)
		}
		canceled, from = canceled+res.Count, res.Cursor
	}
	if all := s.backfillsOf("j"); canceled != n-1 || all[0].Canceled != n-1 || store.UnfinishedOf(all[0]) != 1 {
		t.Errorf("canceled %d in %d entries: %v", canceled, entries, all)
	}
	if res := backfill(n); res.Code != command.Code_CODE_CONFLICT {
		t.Errorf("the canceled backfill goes on: %v", res)
	}
	if err := s.audit(); err != nil {
		t.Fatal(err)
	}
}

func (s *scenario) backfillsOf(job string) (all []*store.BackfillCount) {
	err := s.f.st.View(func(r *store.Reader) (err error) {
		all, err = r.Backfills(job)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return all
}

func TestBackfillsEndWithTheirJob(t *testing.T) {
	for _, putAgain := range []bool{false, true} {
		s := newScenario(t, 1)
		s.entry(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
		last := &command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: &store.Definition{Handler: "h"}}}}
		s.entry(last)
		for i := range backfillsKept + 2 {
			body := &command.Backfill{Job: "j", Id: fmt.Sprint(i), Due: []int64{s.now - second}, Counted: true}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Backfill{Backfill: body}})
		}
		if all := s.backfillsOf("j"); len(all) != backfillsKept || all[0].Id != "0" {
			t.Fatalf("the unfinished backfill and the newest ones must stay: %v", all)
		}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}})
		if !putAgain {
			last = &command.Command{Now: s.now + minute, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now + second}}}
		}
		s.entry(last)
		if all := s.backfillsOf("j"); len(all) > 0 {
			t.Errorf("put again: %v; %d backfills are left", putAgain, len(all))
		}
	}
}
