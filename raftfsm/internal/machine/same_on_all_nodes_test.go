package machine

import (
	"context"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// All nodes come to the same state, whichever entries they commit together, whenever they restart, and
// whatever release they run as long as its feature level is not in use.

// announced is the command with which a node opens its first session.
func announced(node string, capacity int64, handlers ...string) *command.Command {
	return &command.Command{Now: 1, Body: &command.Command_Open{Open: &command.Open{Node: node, Incarnation: 1, Capacity: capacity, Handlers: handlers, Features: command.Level}}}
}

// triggerNow triggers a job in an entry of its own.
func (s *scenario) triggerNow(job, id string) {
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, id)}}})
}

// putNow creates a job in an entry of its own.
func (s *scenario) putNow(job string, def *store.Definition) {
	s.t.Helper()
	if res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def}}})[0]; !res.Changed {
		s.t.Fatal(res)
	}
}

// What one entry leaves for the next does not change what that does, if both are in one commit.
func TestWorkLeftByEarlierEntry(t *testing.T) {
	s := newScenario(t, 1)
	s.now = 1_000 * second
	s.entry(announced("a", 1, "h"), announced("b", 1, "p"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("b", &store.Definition{Handler: "h"})
	s.putNow("p", &store.Definition{Handler: "p"})
	s.putNow("q", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_QUEUE, StartDeadline: second})
	for i := range 501 {
		s.putNow(fmt.Sprintf("f%03d", i), &store.Definition{Handler: "none", Follow: &store.Follow{Job: "p"}})
	}
	s.triggerNow("b", "b")
	s.triggerNow("p", "p")
	s.triggerNow("q", "q1")
	s.now += second * 9 / 10
	s.triggerNow("q", "q2")
	s.now += second * 6 / 10
	s.finishAll("p")
	if !s.last.More {
		t.Fatal("the end of p leaves nothing for the next entry")
	}
	s.finishAll("b")
	s.now += second / 10
	s.pass()
	want := dump(t, s.f.st)
	st := memoryStore(t)
	f := newApplier(t, st, nil)
	n := len(s.logs)
	if _, err := f.apply(s.logs[:n-3]...); err != nil {
		t.Fatal(err)
	}
	if _, err := f.apply(s.logs[n-3 : n-1]...); err != nil { // finish p and finish b in one commit
		t.Fatal(err)
	}
	if _, err := f.apply(s.logs[n-1]); err != nil {
		t.Fatal(err)
	}
	sameState(t, "batched", want, dump(t, st))
}

// A node that restarts while a backup is loaded forgets what it has read of it when the restore is given up.
func TestRestartDuringAbortedRestore(t *testing.T) {
	old := newFollowing(t, map[string]*store.Follow{"p": nil, "f": {Job: "p"}})
	old.run("p")
	prepared := memoryStore(t)
	copySnapshot(t, old.f.st, prepared)
	if _, err := Settle(context.Background(), prepared, old.now, nil); err != nil {
		t.Fatal(err)
	}
	s := newScenario(t, 2)
	s.now = old.now
	s.entry(announced("a", 10, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	all := loads(t, prepared, "restore", s.now)
	first := all[0]
	first.GetLoad().Last = false
	if res := s.entry(first)[0]; res.Code != 0 {
		t.Fatal(res)
	}
	for {
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Unload{Unload: &command.Unload{Restore: []byte("restore")}}})[0]
		if res.Code != 0 {
			t.Fatal(res)
		}
		if res.Count == 0 {
			break
		}
	}
	load := len(s.logs) - 2
	s.putNow("p", &store.Definition{Handler: "h"})
	s.run("p")
	s.run("p")
	want := dump(t, s.f.st)
	// another node, which restarts once, after the Load
	st := memoryStore(t)
	if _, err := newApplier(t, st, nil).apply(s.logs[:load]...); err != nil {
		t.Fatal(err)
	}
	if _, err := newApplier(t, st, nil).apply(s.logs[load:]...); err != nil {
		t.Fatal(err)
	}
	sameState(t, "restarted during the restore", want, dump(t, st))
}

// Below feature level 4, a Prune removes as many records as earlier releases do, although their payloads
// are gone.
func TestPruneBelowLevel4(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level3}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
	for i := range 3 * attachmentsMax {
		exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: exec, HasPayload: true, Payload: []byte("mine")}}},
			&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec}}})
	}
	s.now++
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now, Limit: 500}}})
	if _, st := s.state("j"); st.Rows != 0 {
		t.Errorf("%d records are left", st.Rows)
	}
}
