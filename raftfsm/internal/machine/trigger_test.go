package machine

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A trigger that has started cannot be moved, nor canceled as one that has not. That also holds if it
// failed, is to run again, and waits for its turn.
func TestMoveTriggerAfterStart(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(announced("a", 10, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_QUEUE})
	s.triggerNow("j", "one")
	exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "one")
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec, Terminate: true}}})
	s.now++
	s.triggerNow("j", "two")
	res := s.entry(
		&command.Command{Now: s.now, Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: exec}}},
		&command.Command{Now: s.now, Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: "j", Execution: exec, At: s.now + second}}},
		&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec, UnlessStarted: true}}},
	)
	if _, st := s.state("j"); !res[0].Changed || res[1].Code != command.Code_CODE_CONFLICT || res[2].Code != command.Code_CODE_CONFLICT || st.Queued != 1 {
		t.Errorf("run again: %v; moved: %v; canceled: %v; %d wait for their turn", res[0], res[1], res[2], st.Queued)
	}
}

// triggerLater has triggers with a payload wait for the same time.
func (s *scenario) triggerLater(job string, n, size int, at int64) {
	for i := range n {
		s.now++
		exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{
			Job: job, At: at, Execution: exec, HasPayload: true, Payload: bytes.Repeat([]byte("p"), size),
		}}})
	}
}

// When triggers start on each node, each gets a copy of the payload. One entry makes only as many as it may.
func TestStartOnEachNodeInSteps(t *testing.T) {
	const many, size, nodes = 40, 64 << 10, 3
	s := newScenario(t, 1)
	s.entry(announced("a", 1e6, "h"), announced("b", 1e6, "h"), announced("c", 1e6, "h"),
		&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, EveryNode: true})
	at := s.now + second
	s.triggerLater("j", many, size, at)
	s.now = at
	started := 0
	for started < many*nodes {
		s.entry(&command.Command{Now: at, Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "j", ExpectAt: at}}})
		n := len(s.last.Assigned)
		if written := n * size; n == 0 || written >= workBytesMax+nodes*size {
			t.Fatalf("one entry starts %d executions, and writes %d KiB", n, written>>10)
		}
		started += n
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// A deletion reads the payloads that go with the triggers. One entry reads only as many as it may.
func TestDeletePayloadsInSteps(t *testing.T) {
	const many, size = 50, 250 << 10
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h"})
	s.triggerLater("j", many, size, s.now+1e6*second)
	for left := uint64(many); left > 0; {
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}})[0]
		if read := (left - res.Count) * size; read == 0 || read >= removedBytesMax+size {
			t.Fatalf("one entry ends %d triggers, and reads %d KiB", left-res.Count, read>>10)
		}
		left = res.Count
	}
}

// A search for waiting triggers begins at the first one, and so does not pass all that have started or were
// canceled.
func TestSearchBeginsAtFirstTrigger(t *testing.T) {
	s := newTriggering(t)
	from := s.now + 1e3*second
	var waiting []store.TriggerEntry
	for i := range 90 {
		s.now++
		one := store.TriggerEntry{At: from + int64(i)*second, Exec: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "x")}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "job-0", Execution: one.Exec, At: one.At}}})
		waiting = append(waiting, one)
	}
	tx := s.f.st.Begin() // Steps counts the deleted keys that a search passes only until they are flushed
	defer tx.Discard()
	b := &backlog{scenario: s.scenario}
	var steps []int
	for i, first := range waiting {
		cmd := &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "job-0", Execution: first.Exec}}}
		if i%2 == 1 {
			s.now, cmd.Body = first.At, &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "job-0", ExpectAt: first.At}}
		}
		before := tx.Steps()
		if res := b.applyBounded("the end of a wait", tx, &command.Effects{}, []*command.Command{cmd}); !res.Changed {
			t.Fatalf("trigger %d: %v", i, res)
		}
		steps = append(steps, tx.Steps()-before)
	}
	if slices.Max(steps[80:]) > slices.Max(steps[:10])+10 {
		t.Errorf("the work of the entries is %v", steps)
	}
}

// A command can come again after its answer was forgotten.
func TestRepeatedTriggerForEveryNode(t *testing.T) {
	r := newRateTest(t, 1)
	def := &store.Definition{Handler: "h", EveryNode: true}
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: def}}})
	exec := store.ExecutionKey(r.now, store.Origin_ORIGIN_TRIGGER, "1")
	for range 2 {
		r.entry(&command.Command{Now: r.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: exec}}})
	}
	if _, st := r.state("j"); st.Rows != 1 || len(r.last.Assigned) > 0 {
		t.Errorf("%d records, and %d attempts were assigned again", st.Rows, len(r.last.Assigned))
	}
}

// A repeated trigger gets its first execution, whatever has changed since. Older releases run it on a
// node that has joined, so below feature level 4 this one does, too.
func TestRepeatedTriggerAfterChange(t *testing.T) {
	join := announced("a", 9, "h")
	edit := &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: "j", BaseVersion: 1, Definition: &store.Definition{Handler: "h"}}}}
	for name, tc := range map[string]struct {
		level   uint32
		change  *command.Command
		node    string // in the answer
		records uint64
	}{
		"a node joins":            {level4, join, "b", 1},
		"a node joins at level 2": {level2, join, "a", 2},
		"EveryNode is turned off": {level4, edit, "b", 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, 1)
			s.entry(announced("b", 9, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: tc.level}}})
			s.putNow("j", &store.Definition{Handler: "h", EveryNode: true})
			exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "1")
			trigger := &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: exec}}}
			s.entry(trigger)
			s.finishAll("j")
			if res := s.entry(&command.Command{Now: s.now, Body: tc.change.Body})[0]; res.Code != command.Code_CODE_OK {
				t.Fatal(res)
			}
			res := s.entry(trigger)[0]
			if _, st := s.state("j"); st.Rows != tc.records || res.Execution != store.TargetKey(exec, tc.node) {
				t.Errorf("%d records and the answer %v, want %d and node %s", st.Rows, res, tc.records, tc.node)
			}
		})
	}
}

// The shortcut for a new trigger's key never takes a repeated trigger for a new one, however it comes back.
func TestRepeatedTriggerWithoutID(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		s := newCrowd(t, 1, level6, 0)
		s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
		s.now++
		for _, id := range []string{"1", "3", "2"} {
			s.triggerNow("j", id)
		}
		s.finishAll("j") // the store's cache forgets them
		s.now = 1_000*second + 1
		if restarts {
			s.f = newApplier(t, s.f.st, s.observe)
		}
		for _, id := range []string{"1", "2", "3"} {
			s.triggerNow("j", id)
		}
		if err := s.f.st.Verify(t.Context()); err != nil || len(s.live) > 0 {
			t.Errorf("restart %t: %d triggers run again; %v", restarts, len(s.live), err)
		}
	}
}

func TestRetiredJobRefusesTriggers(t *testing.T) {
	s := newCrowd(t, 1, level6, 0)
	def := &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}
	s.putNow("j", def)
	s.triggerNow("j", "1")
	retire := &command.Put{Job: "j", BaseVersion: 1, Definition: command.Retire(def)}
	late := &command.Trigger{Job: "j", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "2")}
	res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: retire}}, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: late}})
	if !res[0].Changed || res[1].Code != command.Code_CODE_CONFLICT || recordIn(t, s.f.st, "j", late.Execution) != nil {
		t.Errorf("results: %v", res)
	}
}
