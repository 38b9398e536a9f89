package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// fireNext fires the next due time of a job with a run every minute.
func (s *scenario) fireNext(job string) {
	s.t.Helper()
	rec, st := s.state(job)
	s.now = st.NextDue
	res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Fire{Fire: &command.Fire{
		Job: job, Generation: rec.Generation, Version: rec.Version, ExpectDue: st.NextDue, NextDue: st.NextDue + 60*second,
		Runs: []*command.Run{{Due: st.NextDue, StartAt: st.NextDue}},
	}}})[0]
	if !res.Changed {
		s.t.Fatal(res)
	}
}

// A trigger that waits in the queue of a job gets its turn, also if the next run of the schedule is due
// before the last one has ended, each time.
func TestQueueAndBufferTakeTurns(t *testing.T) {
	for _, overlap := range []store.Overlap{store.Overlap_OVERLAP_BUFFER_ONE, store.Overlap_OVERLAP_BUFFER_ALL} {
		for _, everyNode := range []bool{false, true} {
			s := newScenario(t, 1)
			s.entry(announced("a", 10, "h"), announced("b", 10, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
			def := &store.Definition{Schedule: "@every 60s", Handler: "h", Overlap: overlap, EveryNode: everyNode}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: def, NextDue: s.now + 60*second}}})
			s.fireNext("j")
			for _, id := range []string{"x", "y"} {
				s.now += second
				trigger := &command.Trigger{Job: "j", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, id), HasOverlap: true, Overlap: store.Overlap_OVERLAP_QUEUE}
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: trigger}})
			}
			for range 2 {
				s.fireNext("j")
				s.now += second
				s.finishAll("j")
				if err := s.audit(); err != nil {
					t.Fatal(err)
				}
			}
			if _, st := s.state("j"); st.Queued != 0 || len(st.Buffer) == 0 {
				t.Errorf("%v, on every node %v: after two ends, %d triggers wait for their turn, and %d runs of the schedule", overlap, everyNode, st.Queued, len(st.Buffer))
			}
		}
	}
}
