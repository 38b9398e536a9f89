package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// item returns the command that triggers "j" in the group "x".
func (b *backlog) item(id string, c *command.Trigger) *command.Command {
	c.Job, c.Group, c.Execution = "j", "x", store.ExecutionKey(b.now, store.Origin_ORIGIN_TRIGGER, id)
	return triggerCommand(c)
}

func withPolicy(policy store.Overlap) *command.Trigger {
	return &command.Trigger{HasOverlap: true, Overlap: policy}
}

func TestPoliciesDoNotCountWhatASweepEnds(t *testing.T) {
	t.Parallel()
	const skip, bufferOne = store.Overlap_OVERLAP_SKIP, store.Overlap_OVERLAP_BUFFER_ONE
	for name, c := range map[string]struct {
		first  *command.Trigger
		policy store.Overlap
	}{
		"postponed":  {&command.Trigger{Replace: true, At: 9_000_000 * second}, skip},
		"replaced":   {&command.Trigger{Replace: true}, bufferOne},
		"terminated": {withPolicy(store.Overlap_OVERLAP_TERMINATE_OTHER), bufferOne},
		"canceled":   {withPolicy(store.Overlap_OVERLAP_CANCEL_OTHER), bufferOne},
	} {
		b := newBacklog(t, level5, &store.Definition{Handler: "absent"})
		b.trigger(groupSweepMax+10, &command.Trigger{Group: "x"})
		res := b.commit(b.item("1", c.first), b.item("2", withPolicy(c.policy)), b.item("3", withPolicy(c.policy)))
		if !b.last.More || res[1].Status != store.Status_STATUS_PENDING || res[2].Status != store.Status_STATUS_SKIPPED {
			t.Errorf("%s: the next two are %v and %v; a sweep is under way: %v", name, res[1].Status, res[2].Status, b.last.More)
		}
	}
}

func TestNodeIsRemovedDuringASweep(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, level5, &store.Definition{Handler: "h", EveryNode: true})
	b.trigger(3*groupSweepMax, &command.Trigger{Group: "x"})
	b.commit(b.item("newest", withPolicy(store.Overlap_OVERLAP_TERMINATE_OTHER)),
		&command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: "a", Incarnation: 1, Term: 1}}})
	for cursor, first := "", true; first || cursor != ""; first = false {
		cursor = b.commit(&command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: "a", Incarnation: 1, After: cursor}}})[0].Cursor
	}
	b.finishLeftWork()
	if counts := b.ledger(); counts[store.Status_STATUS_PENDING] > 0 || len(b.f.sessions) > 0 {
		t.Errorf("%d nodes are left, and %v", len(b.f.sessions), counts)
	}
}

// Triggers for later have joined a line while the clock was two hours ahead. They wait for their time again,
// in steps, and the one behind them runs.
func TestLineFromAFastClock(t *testing.T) {
	t.Parallel()
	const early = groupSweepMax + 10
	b := newBacklog(t, level5, &store.Definition{Handler: "h"})
	b.trigger(1, &command.Trigger{Group: "x"})
	b.now += 120 * minute
	b.trigger(early, &command.Trigger{Group: "x", At: b.now - 60*minute})
	b.trigger(1, &command.Trigger{Group: "x"})
	b.now -= 120 * minute
	b.finish(store.Status_STATUS_SUCCEEDED)
	b.finishLeftWork()
	if _, st := b.state("j"); st.WaitingTriggers != early || len(b.live) != 1 || b.live[sortedKeys(b.live)[0]].Exec != b.newest {
		t.Errorf("%d wait for their time, and %v run", st.WaitingTriggers, sortedKeys(b.live))
	}
	b.wantSameOnAllNodes()
}

func TestFormerKeysGoAlthoughANewJobUsesOne(t *testing.T) {
	t.Parallel()
	for _, reused := range []string{"key-1", "key-2"} {
		b := newBacklog(t, level5, &store.Definition{Handler: "h"})
		for i := range 3 {
			b.commit(b.item(fmt.Sprint(i), &command.Trigger{Replace: true, Key: fmt.Sprint("key-", i), At: b.now + minute}))
		}
		b.commit(&command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}})
		b.putNow("j", &store.Definition{Handler: "h"})
		b.commit(b.item("new", &command.Trigger{Key: reused, At: b.now + minute}))
		b.commit(&command.Command{Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: b.now}}})
		var left []string
		err := b.f.st.View(func(r *store.Reader) error {
			for _, prefix := range []string{"keys/", "formerkeys/"} {
				if err := r.Scan([]byte(prefix), nil, func(key []byte, _ func(store.Message) error) (bool, error) {
					left = append(left, string(key))
					return true, nil
				}); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil || len(left) != 1 || left[0] != "keys/j\x00"+reused {
			t.Errorf("after a new job has used %s, %q are left (%v)", reused, left, err)
		}
	}
}
