package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A trigger that was canceled before its time has no nodes yet. A redrive after that time chooses them.
func TestLateRedriveOnEveryNode(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h", EveryNode: true, StartDeadline: second})
	s.triggerLater("j", 1, 3, s.now+second)
	exec := store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "0")
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec}}})
	s.now += minute
	redrive := &command.Command{Now: s.now, Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: exec}}}
	if res := s.entry(redrive)[0]; res.Code != command.Code_CODE_CONFLICT {
		t.Errorf("without a node, the answer is %v", res)
	}
	res := s.entry(announced("a", 9, "h"), announced("b", 9, "h"), redrive)[2]
	var got []string
	for _, a := range s.last.Assigned {
		_ = s.f.st.View(func(r *store.Reader) error {
			got = append(got, a.Execution.Node+":"+string(assignedPayload(a, r, r, nil)))
			return nil
		})
	}
	if fmt.Sprint(got) != "[a:ppp b:ppp]" || res.Execution != store.TargetKey(exec, "a") || res.Status != store.Status_STATUS_PENDING {
		t.Errorf("%v run, and the answer is %v", got, res)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
	sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
}

func TestRedriveBringsBackOnlyAJobThatRemovedItself(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{level4, level5} {
		for _, byCaller := range []bool{false, true} {
			b := newBacklog(t, level, &store.Definition{Handler: "h", RemoveAfter: true})
			b.trigger(1, &command.Trigger{})
			b.commit(&command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: b.newest, Terminate: true}}})
			if byCaller {
				b.commit(&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}})
			} else {
				b.commit(b.edit(func(d *store.Definition) { d.Schedule = "@at 1970-01-01T00:00:01Z" }))
			}
			if rec, _ := b.state("j"); !rec.Deleted {
				t.Fatal("the job is not deleted")
			}
			b.raiseTo(level5)
			res := b.commit(&command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: b.newest}}})[0]
			if res.Changed == byCaller {
				t.Errorf("deleted at level %d, by a caller: %v; the redrive answers %v", level, byCaller, res)
			}
		}
	}
}

// A queue moves on at the end of an entry, so its job looks idle to a redrive that follows an attempt's end.
func TestRedriveStaysBehindTheQueue(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	var keys []string
	for range 3 {
		b.trigger(1, &command.Trigger{})
		b.finish(store.Status_STATUS_CANCELED)
		keys = append(keys, b.newest)
	}
	redrive := func(exec string) *command.Command {
		return &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: exec, Queue: true}}}
	}
	b.commit(redrive(keys[0]), redrive(keys[1]))
	b.commit(append(b.finishes(succeeded), redrive(keys[2]))...)
	if second, third := b.record(keys[1]).Wait, b.record(keys[2]).Wait; second != onNode || third != waitsInJobQueue {
		t.Errorf("the second has %v, the third %v", second, third)
	}
}

// Retention may remove the newest success of a job that has removed itself. Up to feature level 6, a redrive then
// brings the job back with the key of that success still in NewestSuccesses. That key keeps an
// older execution that succeeds from becoming the newest success.
func TestJobComesBackAfterItsSuccessWasRemoved(t *testing.T) {
	for _, level := range []uint32{level6, command.Level} {
		b := newBacklog(t, level, &store.Definition{Handler: "h", RemoveAfter: true, Overlap: allowAll})
		b.trigger(1, &command.Trigger{HasPayload: true})
		clear(b.live) // it keeps running
		b.trigger(1, &command.Trigger{})
		b.finish(store.Status_STATUS_SUCCEEDED)
		b.commit(&command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: b.oldest, Terminate: true}}})
		afterSuccess := b.now
		b.commit(b.edit(func(d *store.Definition) { d.Schedule = "@at 1970-01-01T00:00:01Z" })) // the job removes itself
		prune := &command.Prune{Job: "j", Before: afterSuccess}
		b.commit(&command.Command{Body: &command.Command_Prune{Prune: prune}})
		if b.record(b.newest) != nil {
			t.Fatal("retention has kept the success")
		}

		b.commit(&command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: b.oldest}}})
		if err := b.audit(); err != nil {
			t.Errorf("level %d: %v", level, err)
		}
		b.finish(store.Status_STATUS_SUCCEEDED)
		if x := b.record(b.oldest); x.Status != store.Status_STATUS_SUCCEEDED {
			t.Errorf("level %d: the redriven execution is {%v}", level, x)
		}
		want := b.oldest
		if level <= level6 {
			want = b.newest
		}
		if _, st := b.state("j"); !slices.Equal(st.NewestSuccesses, []string{want}) {
			t.Errorf("level %d: the newest successes are %v, want %s", level, st.NewestSuccesses, want)
		}
	}
}
