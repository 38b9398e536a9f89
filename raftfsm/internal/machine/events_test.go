package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// events checks that each event since the last removed one has its number, and that there are none below
// feature level 4.
func (a *auditor) events() error {
	removed, err := a.r.RemovedEvents()
	if err != nil {
		return err
	}
	applied, next, records := a.r.Applied(), removed.GetNumber()+1, uint64(0)
	err = a.r.Events(0, func(first uint64, rec *store.Events) (bool, error) {
		if first != next {
			return false, fmt.Errorf("event %d comes where %d belongs", first, next)
		}
		if _, err := store.EventList(rec); err != nil {
			return false, fmt.Errorf("events from %d on: %w", first, err)
		}
		next += uint64(rec.Count)
		records++
		return true, nil
	})
	if err != nil {
		return err
	}
	if next != applied.GetEvents()+1 || records != applied.GetEventRecords() {
		return fmt.Errorf("%d events in %d records, and the state counts %d in %d", next-1, records, applied.GetEvents(), applied.GetEventRecords())
	}
	if next > 1 && max(applied.GetLevel(), level1) < level4 {
		return fmt.Errorf("%d events below feature level 4", next-1)
	}
	return nil
}

// pruneEvents returns a command that leaves the newest events.
func (s *scenario) pruneEvents() *command.Command {
	newest := s.f.st.Applied().GetEvents()
	return &command.Command{Body: &command.Command_PruneEvents{PruneEvents: &command.PruneEvents{Through: newest - min(newest, 50)}}}
}

// One command removes a limited number of records, and the next one continues.
func TestPruneEventsInSteps(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	const jobs = command.MaxRecordsPerCommand + 100
	for i := range jobs {
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: fmt.Sprint("job-", i), Definition: &store.Definition{Handler: "h"}}}})
	}
	through := s.f.st.Applied().GetEvents() - 10
	prune := &command.Command{Now: s.now, Body: &command.Command_PruneEvents{PruneEvents: &command.PruneEvents{Through: through}}}
	for _, want := range []uint64{jobs - command.MaxRecordsPerCommand, 10, 10} {
		changed := s.f.st.Applied().GetEventRecords() > 10
		if res := s.entry(prune)[0]; res.Changed != changed {
			t.Errorf("%d records are left: %v", want, res)
		}
		if left := s.f.st.Applied().GetEventRecords(); left != want {
			t.Errorf("%d records are left, want %d", left, want)
		}
		if err := s.audit(); err != nil {
			t.Error(err)
		}
	}
}

// If a clock was once a year ahead, the records of changes still come in order, and go with the deleted job.
func TestChangesAfterClockAhead(t *testing.T) {
	const day = int64(24 * time.Hour)
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level4}}})
	s.entry(&command.Command{Now: s.now + 365*day, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
	for i := range 3 {
		put := &command.Put{Job: "j", BaseVersion: uint64(i), Definition: &store.Definition{Handler: string(rune('a' + i))}}
		if res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: put}})[0]; res.Code != command.Code_CODE_OK {
			t.Fatal(res)
		}
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}})
	version := uint64(5)
	err := s.f.st.View(func(r *store.Reader) error {
		return r.ChangesReverse("", nil, func(_ string, _ store.ChangeID, c *store.JobChange) (bool, error) {
			version--
			if c.Version != version {
				t.Errorf("change of version %d, want %d", c.Version, version)
			}
			return true, nil
		})
	})
	if err != nil || version != 1 {
		t.Errorf("%d changes are missing, %v", version-1, err)
	}
	later := s.now + 60*day
	s.entry(&command.Command{Now: later, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: later - 30*day, Limit: 500}}})
	if rec, _ := s.state("j"); rec != nil {
		t.Error("the deleted job is still there")
	}
}
