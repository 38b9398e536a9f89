package machine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// untilDone repeats a command that works in steps until it is finished.
func (s *scenario) untilDone(step func(after string) *command.Command) {
	s.t.Helper()
	for after, steps := "", 0; ; steps++ {
		if steps == 100 {
			s.t.Fatal("the sweep does not end")
		}
		c := step(after)
		c.Now = s.now
		res := s.entry(c)[0]
		if res.Code != command.Code_CODE_OK {
			s.t.Fatalf("%v: %v", c, res)
		}
		after = res.Cursor
		if after == "" {
			return
		}
	}
}

// TestRemoveNodeWithQueues: the first step of the removal ends so many executions that it has to stop.
// Their ends start queued ones, which the next step would pass. None of them may wait for the removed
// node.
func TestRemoveNodeWithQueues(t *testing.T) {
	t.Parallel()
	s := newScenario(t, 1)
	do := func(c *command.Command) {
		t.Helper()
		c.Now = s.now
		if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
			t.Fatalf("%v: %v", c, res)
		}
	}
	do(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	do(&command.Command{Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 10_000, Handlers: []string{"h"}, Features: command.Level}}})
	for i := range command.MaxRecordsPerCommand + 100 {
		job := fmt.Sprintf("j%03d", i)
		do(&command.Command{Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: &store.Definition{Handler: "h", EveryNode: true, Overlap: store.Overlap_OVERLAP_QUEUE}}}})
		for _, id := range []string{"1", "2"} {
			exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, id)
			do(&command.Command{Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: exec}}})
		}
	}
	s.untilDone(func(after string) *command.Command {
		return &command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: "a", Incarnation: 1, Term: 1, After: after}}}
	})
	s.untilDone(func(after string) *command.Command {
		return &command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: "a", Incarnation: 1, After: after}}}
	})
	if s.f.sessions["a"] != nil {
		t.Error("the session is still there")
	}
	left := 0
	for i := range command.MaxRecordsPerCommand + 100 {
		_, st := s.state(fmt.Sprintf("j%03d", i))
		left += int(store.Unfinished(st))
	}
	if left > 0 {
		t.Errorf("%d executions wait for a node that was removed", left)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	sameState(t, "other batches", dump(t, s.f.st), dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(1, 2)))))
}

// A node that is removed before its attempts were recovered loses them. Another node repeats them, unless they were
// for that node alone.
func TestRemoveNodeThatHasAttempts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		def    *store.Definition
		status store.Status
		reason store.Reason
	}{
		"for any node":   {&store.Definition{}, pending, store.Reason_REASON_NONE},
		"for every node": {&store.Definition{EveryNode: true}, store.Status_STATUS_LOST, store.Reason_REASON_NODE},
		"at most once":   {&store.Definition{EveryNode: true, Delivery: store.Delivery_DELIVERY_AT_MOST_ONCE}, store.Status_STATUS_LOST, store.Reason_REASON_NONE},
	} {
		t.Run(name, func(t *testing.T) {
			c.def.Handler = "h"
			b := triggered(c.def, &command.Trigger{})(t, 1)
			b.commit(announced("b", 4, "h"), expireCommand("a", "z:z")) // its cursor is behind all attempts
			b.untilDone(func(after string) *command.Command { return forgetCommand("a", after) })
			x := rowsOf(b.scenario, "j")[0]
			wantEnd(t, x, c.status, c.reason)
			if x.Losses != 1 || c.status == pending && x.Node != "b" {
				t.Errorf("the execution is {%v}", x)
			}
			b.wantSameOnAllNodes()
		})
	}
}

// An item that was replaced on a node, which then dies before the item's start, does not run on another one.
func TestReplacedItemOfALostNode(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	old := b.item("old", &command.Trigger{})
	b.commit(old)
	b.commit(b.item("new", &command.Trigger{Replace: true, At: b.now + minute}), announced("b", 4, "h"))
	b.now -= second // by the clock of the leader, it has not started
	b.commit(expireCommand("a", ""))
	wantEnd(t, b.record(old.GetTrigger().Execution), store.Status_STATUS_CANCELED, store.Reason_REASON_REPLACED)
}
