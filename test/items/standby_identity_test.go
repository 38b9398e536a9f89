package items

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The node starts items on standby, and dies before it can commit that.
func TestItemThatMayHaveRunGetsAHigherNumber(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1, Retry: chronos.Retry{MaxAttempts: 2}}, func(t *testing.T, q *busyQueue) {
		s := q.LeaderNode()
		node := q.Follower()
		q.blockOn(node, 0, 5*short)
		q.Net.Isolate("addr-" + node)
		time.Sleep(10 * short)
		q.Kill(node)
		unreported := q.started()[blocker+1:]
		if len(unreported) == 0 {
			t.Fatal("no item has started on standby")
		}
		q.must(s.Handle("item", func(_ context.Context, x chronos.Execution) error {
			if x.Attempt == 2 {
				return rig.ErrBoom
			}
			return nil
		}))
		for _, first := range unreported {
			x, err := s.Wait(t.Context(), first.ID)
			q.must(err)
			if x.Status != chronos.StatusSucceeded || x.Attempt != 3 || len(x.Attempts) != 3 ||
				x.Attempts[0].Status != chronos.StatusLost || x.Attempts[0].FencingToken != first.FencingToken {
				t.Errorf("item %d is %s after the attempts %+v", first.item, x.Status, x.Attempts)
			}
		}
	})
}

func TestHandlerOnStandbyReadsItselfAsRunning(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 2}, func(t *testing.T, q *busyQueue) {
		s := q.Nodes["a"]
		var wrong atomic.Int64
		q.fill(100, 100)
		q.must(s.Handle("item", func(ctx context.Context, x chronos.Execution) error {
			own := chronos.Query{Job: "job", Group: x.Group, Stage: chronos.StageRunning}
			read, _ := s.Execution(t.Context(), x.ID)
			count, _ := s.CountExecutions(ctx, own)
			var listed chronos.Execution
			for one := range s.Executions(ctx, own) {
				listed = one
			}
			if read.Status != chronos.StatusRunning || read.Attempt != 1 || listed.Status != chronos.StatusRunning || count != 1 {
				wrong.Add(1)
			}
			return q.handle(ctx, x)
		}))
		time.Sleep(moment)
		q.onStandby("a")
		time.Sleep(time.Second)
		q.wantAllDone()
		if n := wrong.Load(); n > 0 {
			t.Errorf("%d of 100 handlers did not see themselves run", n)
		}
	})
}

func TestReplacedItemOnStandbyKeepsItsID(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		q.blockOn(q.Follower(), 40, 20*short)
		group := strconv.Itoa(blocker + 1)
		requests := []chronos.TriggerRequest{{Group: group, Replace: true, Note: "100"}, {Group: group, Replace: true, Note: "101"}, {Group: group, Note: "102"}}
		for range 2 { // as a client whose answer is lost
			ctx := bridge.WithScope(t.Context(), func(scope *bridge.Scope) { scope.Request = &bridge.Request{ID: [12]byte{1}} })
			stored, err := q.LeaderNode().TriggerAll(ctx, "job", requests)
			q.must(err)
			if id := q.ids[blocker+1]; stored[0].ID != id || stored[1].ID != id {
				t.Errorf("%s has become %s and %s", id, stored[0].ID, stored[1].ID)
			}
			time.Sleep(time.Second)
		}
		calls := slices.DeleteFunc(q.started(), func(c call) bool { return c.Group != group })
		if len(calls) != 2 || calls[0].item != 101 || calls[1].item != 102 {
			t.Errorf("the group has run %+v", calls)
		}
	})
}

func TestReplaceDoesNotWaitForADeadNode(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		s := q.LeaderNode()
		node := q.Follower()
		q.blockOn(node, 40, time.Second)
		q.Kill(node)
		began := time.Now()
		x, err := s.Trigger(t.Context(), "job", chronos.TriggerRequest{Group: strconv.Itoa(blocker + 1), Replace: true})
		if took := time.Since(began); err != nil || took > 2*time.Second || x.ID == q.ids[blocker+1] { // the old item may have run
			t.Errorf("the call has returned %s after %v: %v", x.ID, took, err)
		}
	})
}

func TestInterruptedTriggerAllLeavesAWaitingReplacementToItsCaller(t *testing.T) {
	withBusyQueue(t, chronos.Job{Parallel: 1}, func(t *testing.T, q *busyQueue) {
		leader := q.Leader()
		node := q.Follower()
		q.blockOn(node, 40, time.Second)
		q.Net.Isolate("addr-" + node)
		time.AfterFunc(5*short, func() { q.Net.Isolate("addr-" + leader) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		requests := []chronos.TriggerRequest{{Group: "first"}, {Group: strconv.Itoa(blocker + 1), Replace: true}, {Group: "last"}}
		if stored, err := q.Nodes[leader].TriggerAll(ctx, "job", requests); len(stored) != 1 || !errors.Is(err, chronos.ErrUncertain) {
			t.Errorf("%d requests count as stored: %v", len(stored), err)
		}
		q.Net.Join("addr-" + node)
		q.Net.Join("addr-" + leader)
		time.Sleep(10 * time.Second)
	})
}
