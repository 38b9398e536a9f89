package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A fixed delay counts from the end of the schedule's run, also if that had to wait for a trigger.
func TestFixedDelayAfterWaitingRun(t *testing.T) {
	for _, overlap := range []store.Overlap{store.Overlap_OVERLAP_QUEUE, store.Overlap_OVERLAP_BUFFER_ALL, store.Overlap_OVERLAP_BUFFER_ONE} {
		for _, everyNode := range []bool{false, true} {
			s := newScenario(t, 1)
			s.entry(announced("a", 10, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
			def := &store.Definition{Schedule: "@every 60s", FixedDelay: 60 * second, Handler: "h", Overlap: overlap, EveryNode: everyNode}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: def, NextDue: s.now + 60*second}}})
			s.triggerNow("j", "x")
			s.fireNext("j")
			s.finishAll("j")
			if _, st := s.state("j"); st.Active != 1 || st.NextDue != 0 {
				t.Errorf("%v, on every node %v: while the run is active (%d), the next one is due at %d", overlap, everyNode, st.Active, st.NextDue)
			}
			s.now += 10 * second
			s.finishAll("j")
			if _, st := s.state("j"); st.Active != 0 || st.NextDue != s.now+60*second {
				t.Errorf("%v, on every node %v: the run ended at %d, the next one is due at %d", overlap, everyNode, s.now, st.NextDue)
			}
		}
	}
}
