package machine

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// successes holds what a job says of its newest successes against its ledger, and finds a success that an
// unfinished execution refers to and retention has removed.
func (a *auditor) successes(id string, rec *store.Job, st *store.Schedule) error {
	if rec.Deleted {
		return nil
	}
	newest := map[string]string{}
	for _, exec := range st.NewestSuccesses {
		newest[store.KeyTarget(exec)] = exec
		x, err := a.r.Execution(id, exec)
		hasComeBack := rec.Generation <= a.deletedUpTo[id]
		if err == nil && x == nil && hasComeBack && a.level <= level6 {
			a.staleSuccesses[ledgerKey{id, exec}] = true // see TestJobComesBackAfterItsSuccessWasRemoved
		}
		if a.staleSuccesses[ledgerKey{id, exec}] {
			continue
		}
		if err != nil || x.GetStatus() != store.Status_STATUS_SUCCEEDED {
			return fmt.Errorf("its newest success %s is %v, %v", exec, x, err)
		}
	}
	erasures, err := a.r.ErasureRounds() // these spare nothing, and the handler then searches on
	if err != nil {
		return err
	}
	return a.r.Executions(id, "", func(exec string, x *store.Execution) (bool, error) {
		known := newest[store.KeyTarget(exec)]
		if known != "" && exec > known && IsSuccessOf(x, rec.Generation, store.KeyTarget(exec)) {
			return false, fmt.Errorf("%s is a success after the newest one, %s", exec, known)
		}
		if erasures == nil && x.Status == store.Status_STATUS_PENDING && x.AttemptsBeforeRedrive == 0 && strings.Contains(x.PreviousSuccessUpTo, "-") {
			if old, err := a.r.Execution(id, x.PreviousSuccessUpTo); err != nil || old == nil {
				return false, fmt.Errorf("%s refers to %s, which is not there: %v", exec, x.PreviousSuccessUpTo, err)
			}
		}
		return true, nil
	})
}

// TestPreviousSuccessIsFixed: an execution gets the newest success that was due before it, not one that came
// later, and not one that is for another due time after it.
func TestPreviousSuccessIsFixed(t *testing.T) {
	s := newScenario(t, 1)
	at := func(second int64) int64 { return 2_000_000_000_000 + second*1e9 }
	do := func(second int64, c *command.Command) {
		t.Helper()
		c.Now = at(second)
		if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
			t.Fatalf("%v: %v", c, res)
		}
	}
	do(0, &command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	do(0, &command.Command{Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Handlers: []string{"h"}, Capacity: 10, Features: command.Level}}})
	do(0, &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}}}})
	run := func(due int64, want string, status store.Status) string {
		t.Helper()
		do(1_000, &command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "j", Id: "b", Due: []int64{at(due)}}}})
		got := s.last.Assigned[0]
		if got.Execution.PreviousSuccessUpTo != want {
			t.Errorf("due %d: the previous success is %q, want %q", due, got.Execution.PreviousSuccessUpTo, want)
		}
		do(1_001, &command.Command{Body: &command.Command_Finish{Finish: &command.Finish{Job: "j", Execution: got.Exec, Token: got.Execution.Token, Status: status, Started: at(1_000)}}})
		return got.Exec
	}
	none := run(10, NoPreviousSuccess, store.Status_STATUS_FAILED)
	first := run(20, NoPreviousSuccess, store.Status_STATUS_SUCCEEDED)
	last := run(60, first, store.Status_STATUS_SUCCEEDED)
	between := run(40, first, store.Status_STATUS_SUCCEEDED) // the newest one is due later
	run(50, between, store.Status_STATUS_FAILED)
	run(15, NoPreviousSuccess, store.Status_STATUS_FAILED)
	run(70, last, store.Status_STATUS_FAILED)
	do(2_000, &command.Command{Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: at(1_999)}}})
	for exec, kept := range map[string]bool{none: false, first: false, between: false, last: true} {
		if err := s.f.st.View(func(r *store.Reader) error {
			x, err := r.Execution("j", exec)
			if (x != nil) != kept {
				t.Errorf("retention keeps %s: %v", exec, x != nil)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// TestPruneReadsWhatItRemoves: executions that wait for a node cost retention nothing. Each record that
// is read is allocated, so the allocations of a Prune show how many it reads.
func TestPruneReadsWhatItRemoves(t *testing.T) {
	allocated := func(waiting int) (n uint64) {
		s := newTriggering(t)
		s.trigger(20, "", func() int64 { return 0 })
		s.finish()
		s.trigger(1, "", func() int64 { return 0 }) // it refers to the last success, and runs on
		s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1, Handlers: []string{"h"}, Features: command.Level}}})
		for ; waiting > 0; waiting -= 500 {
			s.trigger(500, "", func() int64 { return 0 })
		}
		prune := &command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "job-0", Keep: 10, Limit: 5}}}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		res := s.entry(prune)[0]
		runtime.ReadMemStats(&after)
		if res.Count != 5 {
			t.Fatalf("removed %d records", res.Count)
		}
		return after.Mallocs - before.Mallocs
	}
	few, many := allocated(500), allocated(10_000)
	if many > few+2_000 {
		t.Errorf("a Prune allocates %d times while 500 executions wait, and %d times while 10,000 do", few, many)
	}
}

// TestSuccessIsRemovedAfterReference: retention keeps a success while a running execution refers to it, and
// finds it after that, although it has passed it.
func TestSuccessIsRemovedAfterReference(t *testing.T) {
	s := newTriggering(t)
	now := func() int64 { return 0 }
	s.trigger(1, "", now)
	s.finish()
	s.trigger(1, "", now)
	key := sortedKeys(s.live)[0]
	running := s.live[key]
	delete(s.live, key)
	s.trigger(2*skipsBeforeSavingPosition, "", func() int64 { return 1e6 * second })
	s.trigger(1, "", now)
	s.finish()
	s.now += second
	if left, _ := s.prune(s.now, 0); len(left) != 2 || !left[running.Execution.PreviousSuccessUpTo] {
		t.Errorf("while %s runs, %v are left", running.Exec, left)
	}
	if _, st := s.state("job-0"); st.PruneFrom <= running.Exec {
		t.Errorf("retention looks from %q on: it has passed nothing", st.PruneFrom)
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
		Job: running.Job, Execution: running.Exec, Token: running.Execution.Token, Status: store.Status_STATUS_FAILED, Started: s.now,
	}}})
	s.now += second
	if left, _ := s.prune(s.now, 0); len(left) != 1 {
		t.Errorf("after its end, %v are left", left)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// A redriven execution whose previous success was removed gets the newest one instead.
func TestRedriveAfterThePreviousSuccessIsGone(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	var keys []string
	for _, status := range []store.Status{succeeded, store.Status_STATUS_CANCELED, succeeded} {
		b.trigger(1, &command.Trigger{})
		b.finish(status)
		keys = append(keys, b.newest)
	}
	b.commit(pruneCommand(&command.Prune{Keep: 2}), &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: keys[1]}}})
	if got := b.record(keys[1]).PreviousSuccessUpTo; got != keys[2] {
		t.Errorf("its previous success is %q, want the last of %q", got, keys)
	}
}

// An execution that a pause takes back before its start pins no success, so it must not remember one.
func TestHeldAsideFindsPreviousSuccessAgain(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h"})
	b.trigger(1, &command.Trigger{})
	b.finish(succeeded)
	b.trigger(1, &command.Trigger{})
	b.commit(&command.Command{Body: &command.Command_Pause{Pause: &command.Pause{Job: "j", HoldAll: true}}})
	b.commit(&command.Command{Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: "j", Execution: b.newest, Token: b.record(b.newest).Token}}})
	held := b.newest
	if x := b.record(held); !isHeldAside(x) || x.PreviousSuccessUpTo != "" {
		t.Errorf("while it is held: %v", x)
	}
	b.commit(&command.Command{Body: &command.Command_Resume{Resume: &command.Resume{Job: "j", BaseVersion: 1}}})
	if x := b.record(held); x.PreviousSuccessUpTo != b.oldest {
		t.Errorf("its previous success is not %q: %v", b.oldest, x)
	}
}
