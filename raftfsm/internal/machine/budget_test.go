package machine

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// heavyCount executions with a record of heavySize each are more than the bytes of one entry.
const heavyCount, heavySize = 12, workBytesMax / 4

// addHeavy creates few executions with large records, which reach the limits of an entry as thousands would.
func (b *backlog) addHeavy(with *command.Trigger) {
	for range heavyCount {
		b.add(1, func(exec string) *command.Command {
			c := proto.CloneOf(with)
			c.Job, c.Execution = "j", exec
			return &command.Command{Note: strings.Repeat("n", heavySize), Body: &command.Command_Trigger{Trigger: c}}
		})
	}
}

// TestEveryWayCountsItsBytes: however executions leave their state, one entry writes only a part of large
// records, and later entries write the rest.
func TestEveryWayCountsItsBytes(t *testing.T) {
	t.Parallel()
	type commands = []*command.Command
	deletion := func(*backlog) commands { return commands{deleteCommand()} }
	editing := func(change func(*store.Definition)) func(*backlog) commands {
		return func(b *backlog) commands { return commands{b.edit(change)} }
	}
	holdAll := func(b *backlog) { b.commit(pauseCommand(&command.Pause{HoldAll: true})) }
	node := func(capacity int64) func(*backlog) {
		return func(b *backlog) { b.commit(announced("a", capacity, "h")) }
	}
	for name, c := range map[string]struct {
		def     *store.Definition
		trigger *command.Trigger
		before  func(*backlog)
		act     func(*backlog) commands
		from    store.Wait // the state that all leave
	}{
		"a node comes": {&store.Definition{Overlap: allowAll}, nil, node(0), func(*backlog) commands { return commands{announced("a", 99, "h")} }, waitsForNode},
		"a limit is raised": {&store.Definition{Overlap: allowAll, ConcurrencyKey: "p", ConcurrencyLimit: 1}, nil, node(0),
			editing(func(d *store.Definition) { d.ConcurrencyLimit = 99 }), waitsAtKey},
		"overlaps are allowed": {&store.Definition{Overlap: oneByOne}, nil, node(0), editing(func(d *store.Definition) { d.Overlap = allowAll }), waitsInJobQueue},
		"a resume":             {&store.Definition{Overlap: allowAll}, nil, holdAll, func(b *backlog) commands { return commands{b.resumeCommand()} }, waitsForResume},
		"their time comes": {&store.Definition{Overlap: oneByOne}, &command.Trigger{At: 1_001 * second}, node(0), func(b *backlog) commands {
			b.now += second
			return commands{{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "j", ExpectAt: 1_001 * second}}}}
		}, waitsForTriggerTime},
		"a node is lost":    {&store.Definition{Overlap: allowAll}, nil, node(99), func(*backlog) commands { return commands{expireCommand("a", "")} }, onNode},
		"a group is ended":  {&store.Definition{}, &command.Trigger{Group: "x"}, node(0), func(b *backlog) commands { return commands{b.item("new", withPolicy(terminateOther))} }, waitsInJobQueue},
		"deleted: active":   {&store.Definition{Overlap: allowAll}, nil, node(0), deletion, waitsForNode},
		"deleted: queued":   {&store.Definition{Overlap: oneByOne}, nil, node(0), deletion, waitsInJobQueue},
		"deleted: in line":  {&store.Definition{}, &command.Trigger{Group: "x"}, node(0), deletion, waitsInJobQueue},
		"deleted: held":     {&store.Definition{Overlap: allowAll}, nil, holdAll, deletion, waitsForResume},
		"deleted: buffered": {&store.Definition{Overlap: store.Overlap_OVERLAP_BUFFER_ALL}, nil, node(0), deletion, waitsInBuffer},
	} {
		t.Run(name, func(t *testing.T) {
			c.def.Handler = "h"
			b := newBacklog(t, command.Level, c.def)
			c.before(b)
			b.addHeavy(cmp.Or(c.trigger, &command.Trigger{}))
			left := func() (n int) {
				for _, x := range rowsOf(b.scenario, "j") {
					if x.Wait == c.from && x.Note != "" {
						n++
					}
				}
				return n
			}
			waiting, cmds := left(), c.act(b)
			res := b.commit(cmds...)[0]
			if moved := waiting - left(); moved < 1 || moved > workBytesMax/heavySize {
				t.Fatalf("one entry changes %d of %d", moved, waiting)
			}
			for range heavyCount {
				if res.Cursor != "" {
					cmds = commands{expireCommand("a", res.Cursor)}
				}
				res = b.commit(cmds...)[0]
			}
			if n := left(); n > 0 {
				t.Errorf("%d are left", n)
			}
			b.wantSameOnAllNodes()
		})
	}
}

// Checkpoints that go with the ends of executions count like payloads.
func TestDeleteCheckpointsInSteps(t *testing.T) {
	t.Parallel()
	const size = 256 << 10
	const n = removedBytesMax/size + 2
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll})
	b.commit(announced("a", n, "h"))
	b.trigger(n, &command.Trigger{})
	for _, key := range sortedKeys(b.live) {
		save := &command.Checkpoint{Job: "j", Execution: b.live[key].Exec, Token: b.live[key].Execution.Token, Number: 1, Data: make([]byte, size)}
		b.commit(&command.Command{Body: &command.Command_Checkpoint{Checkpoint: save}})
	}
	b.putNow("next", &store.Definition{Handler: "h"})
	res := b.commit(triggerCommand(&command.Trigger{Job: "next", Execution: "x"}), deleteCommand())[1]
	if res.Count != 2 || len(b.last.Assigned) > 0 || !b.last.More {
		t.Errorf("%d are left to end, %d start, and another entry is asked for: %t", res.Count, len(b.last.Assigned), b.last.More)
	}
}

// A backlog that only changes its queue leaves most of each entry to others, and goes on until it is through.
func TestQueueChangesAreLimited(t *testing.T) {
	t.Parallel()
	const n = queueChangesPerJob + 50
	heldAtOnce := func(b *backlog, cmds ...*command.Command) int {
		b.commit(cmds...)
		return b.f.held["j"]
	}
	t.Run("a pause holds those at a key", func(t *testing.T) {
		b := sortsOfBacklog["slot"](t, n+2)
		b.commit(pauseCommand(&command.Pause{HoldAll: true}))
		if first := heldAtOnce(b, b.finishes(succeeded)...); first != queueChangesPerJob || !b.last.More {
			t.Errorf("the first entry holds %d", first)
		}
		if all := heldAtOnce(b, barrierCommand()); all != n {
			t.Errorf("the second holds up to %d", all)
		}
	})
	t.Run("no node can run those at a key", func(t *testing.T) {
		b := sortsOfBacklog["slot"](t, n+2)
		b.commit(append(b.finishes(succeeded), announced("a", 4, "k"))...)
		if first := b.waitingForNode(); first != queueChangesPerJob || !b.last.More {
			t.Errorf("the first entry moves %d", first)
		}
		b.finishLeftWork()
		b.commit(announced("a", n, "h")) // now they need their slots
		if left := b.waitingForNode(); left != n-queueChangesPerJob || !b.last.More {
			t.Errorf("after the first entry with a node, %d still wait for it", left)
		}
	})
	t.Run("many jobs are resumed", func(t *testing.T) {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
		var resumes []*command.Command
		for i := range 4 {
			job := fmt.Sprint("k", i)
			b.putNow(job, &store.Definition{Handler: "absent", Overlap: allowAll})
			b.commit(&command.Command{Body: &command.Command_Pause{Pause: &command.Pause{Job: job, HoldAll: true}}})
			b.add(queueChangesPerJob-10, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: job, Execution: exec}) })
			resumes = append(resumes, &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{Job: job, BaseVersion: 1}}})
		}
		b.commit(resumes...)
		if b.waitingForNode() != queueChangesPerEntry {
			t.Errorf("the first entry releases %d", b.waitingForNode())
		}
		b.finishLeftWork()
		if len(b.f.held) > 0 {
			t.Errorf("%v stay held", b.f.held)
		}
	})
}

func TestLargeJobsStartAndAreRecoveredInSteps(t *testing.T) {
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	for i := range 10 {
		job := fmt.Sprint("large", i)
		b.putNow(job, &store.Definition{Handler: "large", Payload: make([]byte, 256<<10)})
		b.commit(&command.Command{Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: "x"}}})
	}
	node := announced("b", 99, "large")
	node.GetOpen().Features = command.Level
	b.commit(node)
	if len(b.last.Assigned) != 8 || !b.last.More {
		t.Errorf("%d start, and another entry is asked for: %t", len(b.last.Assigned), b.last.More)
	}
	b.commit(&command.Command{Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
	res := b.commit(&command.Command{Body: &command.Command_Resolve{Resolve: &command.Resolve{Node: "b", Incarnation: 99}}})[0]
	if res.Count != 8 || res.Cursor == "" {
		t.Errorf("the first step of the recovery is {%v}", res)
	}
}
