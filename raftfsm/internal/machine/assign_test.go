package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// TestFront: one comes off a queue, too late to start, and brings in the next of its job,
// which was buffered and has a rank between those that come off with it. It is found, and
// by a node that was restarted at the same entry.
func TestFront(t *testing.T) {
	const ms = int64(1e6)
	s := newScenario(t, 1)
	t0 := s.now
	put := func(job string, overlap store.Overlap, deadline, due int64) {
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: job, NextDue: due, Definition: &store.Definition{
			Schedule: "@every 1s", Handler: "h", Overlap: overlap, BufferMax: 3, StartDeadline: deadline,
			Retry: &store.Retry{MaxAttempts: 1, Initial: 1e9, Multiplier: 2, Max: 60e9},
		}}}})
	}
	trigger := func(job string, after int64) {
		s.now = t0 + after
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}}})
	}
	put("late", store.Overlap_OVERLAP_BUFFER_ALL, 2000*ms, t0+3600_000*ms)
	put("other", store.Overlap_OVERLAP_ALLOW_ALL, 0, t0+3000*ms)
	trigger("late", 0)
	trigger("late", 1500*ms) // buffered
	trigger("other", 1800*ms)
	s.now = t0 + 2500*ms
	rec, _ := s.state("other")
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Fire{Fire: &command.Fire{
		Job: "other", Generation: rec.Generation, Version: 1, ExpectDue: t0 + 3000*ms, NextDue: t0 + 4000*ms,
		Runs: []*command.Run{{Due: t0 + 3000*ms, StartAt: t0 + 3000*ms}},
	}}})
	s.now = t0 + 2600*ms
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 10, Handlers: []string{"h"}}}})
	if s.waitingForNode() != 1 {
		t.Fatalf("%d wait; the one that was buffered should", s.waitingForNode())
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
	if s.waitingForNode() != 0 || len(s.last.Assigned) != 1 {
		t.Errorf("%d wait though there is room, %d were given out", s.waitingForNode(), len(s.last.Assigned))
	}
	sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}
