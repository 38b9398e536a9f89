package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A replacement can take over an execution that an earlier sweep has yet to end. It runs all the same.
func TestReplacementOutlivesEarlierSweep(t *testing.T) {
	t.Parallel()
	inGroup := func(b *backlog, id string, c *command.Trigger) *command.Command {
		c.Job, c.Group, c.Execution = "j", "x", store.ExecutionKey(b.now, store.Origin_ORIGIN_TRIGGER, id)
		return triggerCommand(c)
	}
	endsOthers := func(policy store.Overlap) func(*backlog, string) []*command.Command {
		return func(b *backlog, _ string) []*command.Command {
			return []*command.Command{inGroup(b, "earlier", &command.Trigger{HasOverlap: true, Overlap: policy})}
		}
	}
	for name, earlier := range map[string]func(b *backlog, firstInLine string) []*command.Command{
		"cancel other":    endsOthers(store.Overlap_OVERLAP_CANCEL_OTHER),
		"terminate other": endsOthers(store.Overlap_OVERLAP_TERMINATE_OTHER),
		"canceled replacement": func(b *backlog, firstInLine string) []*command.Command {
			cancel := &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: firstInLine}}}
			return []*command.Command{inGroup(b, "earlier", &command.Trigger{Replace: true}), cancel}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBacklog(t, level5, &store.Definition{Handler: "h", Overlap: oneByOne})
			b.trigger(2, &command.Trigger{Group: "x"})
			firstInLine := b.newest
			b.trigger(groupSweepMax, &command.Trigger{Group: "x"}) // the sweep leaves the last to the next entry
			results := b.commit(append(earlier(b, firstInLine), inGroup(b, "newest", &command.Trigger{Replace: true}))...)
			if !b.last.More {
				t.Fatal("no sweep is under way")
			}
			for range 2 {
				b.finishLeftWork()
				b.finish(store.Status_STATUS_SUCCEEDED)
			}
			err := b.f.st.View(func(r *store.Reader) error {
				x, err := r.Execution("j", results[len(results)-1].Execution)
				if x.GetStatus() != store.Status_STATUS_SUCCEEDED {
					t.Errorf("the replacement is %v (%v)", x.GetStatus(), x.GetReason())
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := b.audit(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The record of the newest success outlasts the age limit. The keys of all its replacements do not.
func TestKeysOfReplacementsExpireWhileTheRecordStays(t *testing.T) {
	t.Parallel()
	const keys = command.MaxRecordsPerCommand + 10
	s := newTriggering(t)
	var cmds []*command.Command
	for i := range keys {
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{
			Job: "job-0", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i)),
			Group: "x", Replace: true, Key: fmt.Sprint("key-", i), At: s.now + second,
		}}})
		if len(cmds) == 250 || i == keys-1 {
			s.entry(cmds...)
			cmds = nil
		}
	}
	s.now += second
	s.finish()
	s.now += minute
	if left, _ := s.prune(s.now, 0); len(left) != 1 {
		t.Fatalf("%d records are left, want the newest success", len(left))
	}
	err := s.f.st.View(func(r *store.Reader) error {
		for i := range keys {
			if ref, err := r.TriggerKey("job-0", fmt.Sprint("key-", i)); err != nil || ref != nil {
				return fmt.Errorf("key %d refers to %v (%v)", i, ref, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The key of a replaced call finds the execution also after it was copied for each node, and goes with the copies.
func TestFormerKeyOfATriggerForEveryNode(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", EveryNode: true})
	at := b.now + second
	first := b.item("1", &command.Trigger{Key: "old", At: at})
	b.commit(announced("b", 4, "h"), first, b.item("2", &command.Trigger{Key: "new", At: at, Replace: true}))
	b.now = at
	b.commit(&command.Command{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "j", ExpectAt: at}}})
	res := b.commit(b.item("3", &command.Trigger{Key: "old"}))[0]
	if copies := rowsOf(b.scenario, "j"); res.Changed || res.Execution != store.TargetKey(first.GetTrigger().Execution, "a") || len(copies) != 2 || copies[1].FormerKey != "" {
		t.Errorf("the repeated call gets {%v}, and the executions are %v", res, copies)
	}
}
