package machine

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// If a clock was once a year ahead, the records of changes still come in order, and go with the deleted job.
func TestChangesAfterClockAhead(t *testing.T) {
	const day = int64(24 * time.Hour)
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level4}}})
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
		return r.ChangesReverse("", nil, "", func(_ string, _ store.ChangeID, c *store.JobChange) (bool, error) {
			if version--; c.Version != version {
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
