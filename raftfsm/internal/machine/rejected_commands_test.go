package machine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// cramped gives a scenario jobs with IDs of such a length that some keys of their records fit
// and others do not: commands are rejected after they have written much.
func (s *scenario) cramped() {
	for i, length := range []int{4_052, 4_048, 4_044, 4_036, 4_030} {
		s.jobs[i] += strings.Repeat("x", length-len(s.jobs[i]))
	}
}

// without is a log of the scenario in which nobody has asked for what was rejected.
func (s *scenario) without(rejected map[uint64][]bool) []logEntry {
	var out []logEntry
	for _, l := range s.logs {
		b, err := command.Decode(l.Data)
		if err != nil {
			s.t.Fatal(err)
		}
		var kept []*command.Command
		for i, c := range b.Commands {
			if !rejected[l.Index][i] {
				kept = append(kept, c)
			}
		}
		if len(kept) == 0 { // the entry is there, and what else it does needs a clock
			kept = []*command.Command{{Now: b.Commands[0].Now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}}
		}
		data, err := command.Encode(&command.Batch{Commands: kept})
		if err != nil {
			s.t.Fatal(err)
		}
		out = append(out, logEntry{l.Index, data})
	}
	return out
}

// TestRejectedLeavesNothing: a log with commands that cannot be carried out leads to the
// bytes of the same log without them, on every node, however it is batched and whoever
// restarts. What is kept in memory is what the store says.
func TestRejectedLeavesNothing(t *testing.T) {
	t.Parallel()
	kinds := map[string]int{}
	for seed := range testlong.Size[uint64](2, 6) {
		s := newScenario(t, seed)
		s.cramped()
		rejected := map[uint64][]bool{}
		for range max(*replayEntries/5, 100) {
			before := len(s.logs)
			results := s.step()
			if len(s.logs) == before {
				continue
			}
			b, err := command.Decode(s.logs[before].Data)
			if err != nil {
				t.Fatal(err)
			}
			refused := make([]bool, len(results))
			for i, res := range results {
				refused[i] = res.Code == command.Code_CODE_REJECTED
				if refused[i] {
					kinds[fmt.Sprintf("%T", b.Commands[i].Body)]++
				}
			}
			rejected[uint64(len(s.logs))] = refused
			if err := s.audit(); err != nil {
				t.Fatalf("seed %d, after entry %d: %v", seed, len(s.logs), err)
			}
			sameDerived(t, s.f)
		}
		s.now += 60e9
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
		rejected[uint64(len(s.logs))] = []bool{false}

		want := dump(t, s.f.st)
		sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(seed, 3)))))
		sameState(t, "restarts", want, dump(t, replayRestarting(t, memoryStore(t), s.logs)))
		sameState(t, "without", want, dump(t, replay(t, memoryStore(t), s.without(rejected), rand.New(rand.NewPCG(seed, 4)))))
	}
	t.Log(kinds)
	for _, kind := range []string{"Fire", "Trigger"} {
		if kinds["*command.Command_"+kind] == 0 {
			t.Errorf("no %s was rejected: this shows less than it should", kind)
		}
	}
	for _, kind := range []string{"Finish", "Resolve", "Expire", "Forget", "Delete", "Cancel", "Prune"} {
		if n := kinds["*command.Command_"+kind]; n > 0 {
			t.Errorf("%d of %s were rejected, because of what follows from them", n, kind)
		}
	}
}

// sameDerived holds what the state machine keeps in memory against what it would have after a
// restart. A front may lie before its queue, and a gate may be ajar or not.
func sameDerived(t *testing.T, f *applier) {
	t.Helper()
	var want derived
	err := f.st.View(func(r *store.Reader) (err error) {
		want, err = derive(r)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for node, sess := range f.sessions {
		if w := want.sessions[node]; w == nil || w.load != sess.load || !proto.Equal(w.Session, sess.Session) || !reflect.DeepEqual(w.handlers, sess.handlers) {
			t.Fatalf("node %s is %+v in memory, and %+v", node, sess, w)
		}
	}
	for what, pair := range map[string][2]any{
		"nodes": {len(f.sessions), len(want.sessions)}, "waiting": {f.waitingForNode, want.waitingForNode},
		"gated": {f.waitingForSlot, want.waitingForSlot}, "long": {f.hashedQueues, want.hashedQueues}, "loading": {f.loading, want.loading},
		"references": {f.successPins, want.successPins}, "rates": {f.waitingForRate, want.waitingForRate}, "held": {f.held, want.held},
		"queues at keys": {f.queuesAtKey, want.queuesAtKey}, "exclusive locks": {f.excluder, want.excluder},
		"turns": {f.waitingInJobQueue, want.waitingInJobQueue}, "attempts": {f.attempts, want.attempts}, "bound": {f.bound, want.bound},
		"sweeps": {sortedKeys(f.sweeps), sortedKeys(want.sweeps)}, "group sweeps": {f.groupSweeps, want.groupSweeps},
		"calls": {f.itemsOfCall, want.itemsOfCall}, "call queues": {f.waitingForCall, want.waitingForCall},
		"standbys": {f.standbys, want.standbys}, "followers": {sortedKeys(f.followers.current), sortedKeys(want.followers.current)},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Fatalf("%s: %v in memory, and %v", what, pair[0], pair[1])
		}
	}
}

// TestQueuesOfLongClasses: executions whose demands do not fit into a key wait, each for a node
// that has what its job asks for, across restarts, and no two demands share a queue.
func TestQueuesOfLongClasses(t *testing.T) {
	s := newScenario(t, 1)
	labels := func(last string) (out []*store.Label) {
		for i := range 32 {
			out = append(out, &store.Label{Key: fmt.Sprintf("%02d", i) + strings.Repeat("k", 62), Value: strings.Repeat("v", 255) + last})
		}
		return out
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 5, Handlers: []string{"h"}}}})
	for _, job := range []string{"x", "y", "z"} {
		def := &store.Definition{Schedule: "@every 1s", Handler: "h", NodeLabels: labels(job), Retry: &store.Retry{MaxAttempts: 1}}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def, NextDue: s.now}}})
		rec, _ := s.state(job)
		fire := &command.Fire{Job: job, Generation: rec.Generation, Version: 1, ExpectDue: s.now, NextDue: s.now + 1e9, Runs: []*command.Run{{Due: s.now, StartAt: s.now}}}
		if res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Fire{Fire: fire}}); res[0].Code != command.Code_CODE_OK {
			t.Fatalf("%s is not fired: %v", job, res)
		}
	}
	if len(s.f.waitingForNode) != 3 || s.waitingForNode() != 3 {
		t.Fatalf("%v wait", s.f.waitingForNode)
	}
	// y is edited to demand nothing, z is deleted, and the node that x asks for comes after a restart.
	def := &store.Definition{Schedule: "@every 1s", Handler: "h", Retry: &store.Retry{MaxAttempts: 1}}
	_, st := s.state("y")
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "y", Definition: def, BaseVersion: 1, BaseDue: st.NextDue, NextDue: s.now + 5e9}}})
	if len(s.live) != 1 {
		t.Fatalf("%d run after the edit of y", len(s.live))
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "z"}}})
	s.f = newApplier(t, s.f.st, s.observe)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "b", Incarnation: 1, Capacity: 5, Handlers: []string{"h"}, Labels: labels("z")}}})
	if len(s.live) != 1 || s.waitingForNode() != 1 {
		t.Fatalf("%d run, %d wait, after a node came with the labels of z", len(s.live), s.waitingForNode())
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "c", Incarnation: 1, Capacity: 5, Handlers: []string{"h"}, Labels: labels("x")}}})
	if len(s.live) != 2 || len(s.f.waitingForNode)+len(s.f.hashedQueues) != 0 {
		t.Fatalf("%d run, %v wait, after a node came with the labels of x", len(s.live), s.f.waitingForNode)
	}
	if err := s.audit(); err != nil {
		t.Fatal(err)
	}
	sameState(t, "again", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}

// fullRow triggers a job so that the execution's row takes all the room that a record has: with the
// name of a node in it, it does not fit any more.
func (s *scenario) fullRow(job string, now int64) string {
	trigger := func(note int, name string) string {
		exec := store.ExecutionKey(now, store.Origin_ORIGIN_TRIGGER, name)
		body := &command.Trigger{Job: job, Execution: exec, HasOverlap: true, Overlap: store.Overlap_OVERLAP_ALLOW_ALL}
		res := s.entry(&command.Command{Now: now, Note: strings.Repeat("x", note), Body: &command.Command_Trigger{Trigger: body}})
		if res[0].Code != command.Code_CODE_OK {
			s.t.Fatal(res[0])
		}
		return exec
	}
	probe, size := trigger(1<<17, "0"), 0
	err := s.f.st.View(func(r *store.Reader) error {
		x, err := r.Execution(job, probe)
		size = x.SizeVT() + 5 // of the envelope
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.entry(&command.Command{Now: now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job, Execution: probe}}})
	return trigger(1<<17+store.MaxRecord-size, "1")
}

// TestQueueGoesOn: an execution that cannot be given to a node when its turn comes holds up nobody
// behind it, neither in the queue for room nor at the gate of a concurrency key. It comes back later.
func TestQueueGoesOn(t *testing.T) {
	long := strings.Repeat("n", 128)
	for name, key := range map[string]string{"room": "", "key": "p"} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, 1)
			node := func(capacity int64) *command.Command {
				return &command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: long, Incarnation: 1, Capacity: capacity, Handlers: []string{"h"}}}}
			}
			def := &store.Definition{Handler: "h", ConcurrencyKey: key, ConcurrencyLimit: 1, Retry: &store.Retry{MaxAttempts: 1}}
			for _, job := range []string{"first", "full", "next"} {
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def}}})
			}
			trigger := func(job string) {
				exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "2")
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: exec}}})
			}
			s.entry(node(1))
			trigger("first")
			s.now += 1e9
			full := s.fullRow("full", s.now)
			s.now += 1e9
			trigger("next")
			for _, a := range maps.Clone(s.live) { // the room, or the place, becomes free
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
					Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Started: s.now, Ended: s.now, Status: store.Status_STATUS_SUCCEEDED,
				}}})
			}
			if key == "" && !s.last.More {
				t.Fatal("nobody is asked for another entry")
			}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
			var x *store.Execution
			err := s.f.st.View(func(r *store.Reader) (err error) {
				x, err = r.Execution("full", full)
				return err
			})
			if err != nil || x.Wait != store.Wait_WAIT_INSTANT || x.ReadyAt != s.now+postponement {
				t.Fatalf("what cannot be given out waits for %v, until %d: %v", x.GetWait(), x.GetReadyAt(), err)
			}
			_, next := s.state("next")
			if next.Active != 1 || s.waitingForNode()+s.f.waitingForSlot["p"] != 0 {
				t.Fatalf("who is behind it still waits: %v", next)
			}
			s.now = x.ReadyAt
			s.entry(node(5))
			ready := s.entry(&command.Command{Now: s.now, Body: &command.Command_Ready{Ready: &command.Ready{Job: "full", Execution: full, ReadyAt: x.ReadyAt}}})[0]
			if want := command.Code_CODE_REJECTED; key == "" && (ready.Code != want || !strings.Contains(ready.Text, "at most")) {
				t.Fatalf("it is given out after all: %v", ready)
			}
			if err := s.audit(); err != nil {
				t.Fatal(err)
			}
			sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
		})
	}
}

// TestAnswersOfAnyLength: what an entry's callers were told may be more than a record takes. A
// retry then gets the same answer without its text.
func TestAnswersOfAnyLength(t *testing.T) {
	s := newScenario(t, 1)
	var cmds []*command.Command
	for i := range 4 {
		name := fmt.Sprint(i, strings.Repeat("\x01", 100_000)) // four bytes each in a text
		cmds = append(cmds, &command.Command{Id: fmt.Appendf(nil, "%016d", i), Now: s.now, Body: &command.Command_Pause{Pause: &command.Pause{Job: name}}})
	}
	first := s.entry(cmds...)
	for i, res := range s.entry(cmds...) {
		if first[i].Code != command.Code_CODE_NOT_FOUND || first[i].Text == "" || res.Code != first[i].Code || res.Text != "" {
			t.Errorf("%v %.50q first, then %v %.50q", first[i].Code, first[i].Text, res.Code, res.Text)
		}
	}
	sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}

// An execution that is too large to assign stays active while it is postponed, so a buffered one waits.
// If it has missed its start deadline instead, the buffered one starts.
func TestBufferBehindFullRecord(t *testing.T) {
	for wait, wantStarted := range map[int64]int{second: 0, 7 * second: 1} {
		s := newScenario(t, 1)
		s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_BUFFER_ONE, StartDeadline: 10 * second})
		s.fullRow("j", s.now)
		s.now += 5 * second
		s.triggerNow("j", "buffered")
		s.entry(&command.Command{Now: s.now + wait, Body: announced(strings.Repeat("n", 128), 9, "h").Body})
		if _, st := s.state("j"); len(s.live) != wantStarted || len(st.Buffer) != 1-wantStarted {
			t.Errorf("after %d s, %d have started and %d are buffered", wait/second, len(s.live), len(st.Buffer))
		}
		if err := s.audit(); err != nil {
			t.Error(err)
		}
	}
}

// A rejected command gives back the capacity that it has taken on a node.
func TestRejectedCommandFreesItsNode(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	c := triggerCommand(&command.Trigger{Job: "j", Execution: "x"})
	c.Note = strings.Repeat("n", store.MaxRecord)
	if res := b.commit(c)[0]; res.Code != command.Code_CODE_REJECTED || b.f.Load("a", 1) != 0 {
		t.Errorf("%.100v; the node has %d attempts", res, b.f.Load("a", 1))
	}
}
