package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

const cancelOther, terminateOther = store.Overlap_OVERLAP_CANCEL_OTHER, store.Overlap_OVERLAP_TERMINATE_OTHER

func preempting(exec string, policy store.Overlap) *command.Command {
	return triggerCommand(&command.Trigger{Job: "j", Execution: exec, HasOverlap: true, Overlap: policy})
}

// Under OverlapCancelOther, the new execution waits until the last handler has returned, however many it preempts.
func TestPreemptionInStepsWaitsForHandlers(t *testing.T) {
	t.Parallel()
	b := sortsOfBacklog["node"](t, sweepMax+10)
	b.commit(announced("a", 5, "h"), preempting("new", cancelOther))
	b.finishLeftWork()
	if x := b.record("new"); x.Wait != waitsInBuffer || len(b.live) != 4 {
		t.Fatalf("%d attempts run, and the new execution is {%v}", len(b.live), x)
	}
	b.finish(store.Status_STATUS_CANCELED)
	if x := b.record("new"); x.Wait != onNode {
		t.Errorf("after their end, it is {%v}", x)
	}
}

// If a second change comes while a sweep is under way, both changes reach all executions.
func TestSecondChangeDuringASweep(t *testing.T) {
	t.Parallel()
	const n = 2*sweepMax + 10
	handler := func(name string) func(*store.Definition) { return func(d *store.Definition) { d.Handler = name } }

	b := triggered(&store.Definition{Handler: "first", Overlap: allowAll}, &command.Trigger{})(t, n)
	b.commit(b.edit(handler("second")))
	b.commit(b.edit(handler("third")))
	b.finishLeftWork()
	if b.f.waitingForNode["handler:third"] != n {
		t.Errorf("after two edits, the queues have %v", b.f.waitingForNode)
	}

	b.commit(preempting("new", terminateOther))
	b.commit(b.edit(handler("fourth")))
	b.finishLeftWork()
	if counts := b.ledger(); counts[store.Status_STATUS_TERMINATED] != n || counts[pending] != 1 {
		t.Errorf("after a preemption and an edit: %v", counts)
	}
}

// An execution for one node preempts only those for that node.
func TestPreemptionInStepsSparesOtherNodes(t *testing.T) {
	t.Parallel()
	const n = sweepMax/2 + 10
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll, EveryNode: true})
	b.commit(announced("b", 4, "h"))
	b.trigger(n, &command.Trigger{})
	b.commit(announced("b", 0, "h"), preempting("new", terminateOther)) // a node without capacity gets no copy
	b.finishLeftWork()
	if counts := b.ledger(); counts[store.Status_STATUS_TERMINATED] != n || counts[pending] != n+1 {
		t.Errorf("each node had %d, and now there are %v", n, counts)
	}
	b.wantSameOnAllNodes()
}

// Edits of many jobs in one entry share its limit, although each alone would fit.
func TestEditsOfManyJobsShareAnEntry(t *testing.T) {
	t.Parallel()
	const jobs, each = 6, sweepMax / 2
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	var edits []*command.Command
	for i := range jobs {
		job := fmt.Sprint("k", i)
		b.putNow(job, &store.Definition{Handler: "old", Overlap: allowAll})
		b.add(each, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: job, Execution: exec}) })
		edits = append(edits, &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: job, BaseVersion: 1, Definition: &store.Definition{Handler: "new", Overlap: allowAll}}}})
	}
	b.commit(edits...)
	if moved := b.f.waitingForNode["handler:new"]; moved != 2*sweepMax {
		t.Errorf("the first entry moves %d", moved)
	}
	b.finishLeftWork()
	if b.f.waitingForNode["handler:new"] != jobs*each {
		t.Errorf("in the end, the queues have %v", b.f.waitingForNode)
	}
}

// A sweep counts the bytes of what it looks at.
func TestSweepOfLargeRecords(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "old", Overlap: allowAll})
	b.addHeavy(&command.Trigger{})
	b.trigger(sweepMax, &command.Trigger{})
	b.commit(b.edit(func(d *store.Definition) { d.Handler = "new" }))
	if moved := b.f.waitingForNode["handler:new"]; moved != sweepBytesMax/heavySize {
		t.Errorf("one entry moves %d", moved)
	}
}

// An execution that waits for a retry while its job is swept ends as preempted, not as missed.
func TestPreemptedBeforeItIsMissed(t *testing.T) {
	t.Parallel()
	b := triggered(&store.Definition{Handler: "h", Overlap: allowAll}, &command.Trigger{})(t, sweepMax+10)
	b.finish(store.Status_STATUS_FAILED)
	late := &command.Ready{Execution: b.oldest, ReadyAt: b.record(b.oldest).ReadyAt, Missed: store.Reason_REASON_CATCH_UP}
	b.commit(preempting("new", terminateOther), readyCommand(late))
	wantEnd(t, b.record(b.oldest), store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP)
}

// An execution whose turn comes before the sweep of an edit has reached it does not start on a node that lacks the
// new handler.
func TestTurnComesBeforeTheSweep(t *testing.T) {
	t.Parallel()
	const n = sweepMax + 10
	b := triggered(&store.Definition{Handler: "old", Overlap: allowAll}, &command.Trigger{})(t, n)
	b.commit(b.edit(func(d *store.Definition) { d.Handler = "new" }), announced("b", 4, "old"))
	b.finishLeftWork()
	if len(b.live) > 0 || b.f.waitingForNode["handler:new"] != n {
		t.Errorf("%d have started, and the queues have %v", len(b.live), b.f.waitingForNode)
	}
}
