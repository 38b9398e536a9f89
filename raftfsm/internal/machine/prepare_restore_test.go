package machine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// restoredAfter returns a backup of the state, as it is prepared for a restore some time later. A job with a
// description has a schedule that cannot be read, and one with Until has no further due time.
func (b *backlog) restoredAfter(delay int64, carriesOn bool) (*backlog, Settled) {
	b.t.Helper()
	restored := &backlog{scenario: newScenario(b.t, 1)}
	restored.now = b.now + delay
	copySnapshot(b.t, b.f.st, restored.f.st)
	passed := func(_ string, rec *store.Job, st *store.Schedule) (*command.Span, int64, error) {
		span := &command.Span{From: st.NextDue, To: restored.now, Count: 7, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_RESTORE}
		switch def := rec.Definition; {
		case def.Description != "":
			return nil, 0, errors.New(def.Description)
		case def.Until != never:
			return span, never, nil
		}
		return span, restored.now + second, nil
	}
	var summary Settled
	var err error
	if carriesOn {
		summary, err = CarryOn(b.t.Context(), restored.f.st, restored.now, passed, func(node string) bool { return node == "a" })
	} else {
		summary, err = Settle(b.t.Context(), restored.f.st, restored.now, passed)
	}
	if err = errors.Join(err, restored.f.Reload(), restored.audit()); err != nil {
		b.t.Fatal(err)
	}
	return restored, summary
}

// What a restore makes of the schedule of a job.
func TestSettleBringsSchedulesToNow(t *testing.T) {
	t.Parallel()
	const hour = 60 * minute
	pausedFor := func(d int64) func(*backlog) {
		return func(b *backlog) { b.commit(pauseCommand(&command.Pause{Until: b.now + d})) }
	}
	catchingUp := func(b *backlog) {
		b.commit(b.fireCommand(&command.Fire{CatchingUp: true, NextDue: b.now + second}))
	}
	missed := Settled{Jobs: 1, Missed: 7}
	for name, c := range map[string]struct {
		def     *store.Definition
		before  func(*backlog)
		summary Settled
		holds   func(st *store.Schedule, now int64) bool
	}{
		"due times are missed": {&store.Definition{}, catchingUp, missed, func(st *store.Schedule, now int64) bool {
			return st.NextDue == now+second && st.Rows == 1 && !st.CatchingUp
		}},
		"the schedule has ended": {&store.Definition{Until: 1}, nil, missed, func(st *store.Schedule, _ int64) bool { return st.Exhausted }},
		"a delay begins anew":    {&store.Definition{FixedDelay: minute}, nil, missed, func(st *store.Schedule, now int64) bool { return st.NextDue == now+minute }},
		"it is not overdue":      {&store.Definition{SucceedWithin: minute}, nil, missed, func(st *store.Schedule, now int64) bool { return st.SucceedFrom == now }},
		"its zone is unknown":    {&store.Definition{Description: "no zone"}, nil, Settled{Jobs: 1, Held: 1}, func(st *store.Schedule, _ int64) bool { return st.Paused }},
		"a pause ends now":       {&store.Definition{}, pausedFor(minute), Settled{Jobs: 1}, func(st *store.Schedule, now int64) bool { return st.PauseUntil == now }},
		"a longer pause goes on": {&store.Definition{}, pausedFor(2 * hour), Settled{Jobs: 1}, func(st *store.Schedule, now int64) bool { return st.PauseUntil > now }},
	} {
		c.def.Handler = "h"
		b := newBacklog(t, command.Level, c.def)
		b.makeDue(b.now)
		if c.before != nil {
			c.before(b)
		}
		restored, summary := b.restoredAfter(hour, false)
		if _, st := restored.state("j"); summary != c.summary || !c.holds(st, restored.now) {
			t.Errorf("%s: %+v, {%v}", name, summary, st)
		}
	}
}

// A restore ends what may have run since the backup, unless it carries on and the job may run twice. Such an end
// starts no follower.
func TestRestoreOfUnfinishedWork(t *testing.T) {
	t.Parallel()
	const once, lost, restore = store.Delivery_DELIVERY_AT_MOST_ONCE, store.Status_STATUS_LOST, store.Reason_REASON_RESTORE
	for _, c := range []struct {
		carriesOn bool
		delivery  store.Delivery
	}{{false, store.Delivery_DELIVERY_AT_LEAST_ONCE}, {true, once}, {true, store.Delivery_DELIVERY_AT_LEAST_ONCE}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Delivery: c.delivery})
			b.putNow("a-follower", &store.Definition{Handler: "h", Follow: &store.Follow{Job: "j", Ending: store.Ending_ENDING_ANY}})
			at := func(exec string, at int64) *command.Command {
				return triggerCommand(&command.Trigger{Job: "j", Execution: exec, At: at})
			}
			b.commit(at("runs", never), at("queued", b.now), at("passed", b.now+second), at("to come", b.now+2*minute))
			restored, summary := b.restoredAfter(minute, c.carriesOn)

			wantEnd(t, restored.record("to come"), pending, store.Reason_REASON_NONE)
			runs, want := restored.record("runs"), Settled{Jobs: 2, Lost: 2, Missed: 1}
			if c.carriesOn && c.delivery != once {
				want = Settled{Jobs: 2}
				if counts := restored.ledger(); counts[pending] != 4 || runs.Wait != waitsForNode {
					t.Errorf("the executions are %v, and the one that ran is {%v}", counts, runs)
				}
			} else {
				wantEnd(t, runs, lost, restore)
				wantEnd(t, restored.record("queued"), lost, restore)
				wantEnd(t, restored.record("passed"), store.Status_STATUS_MISSED, restore)
			}
			if runs.Losses != 1 || len(runs.History) != 1 || summary != want || len(rowsOf(restored.scenario, "a-follower")) > 0 {
				t.Errorf("%+v; the one that ran is {%v}; followers: %v", summary, runs, rowsOf(restored.scenario, "a-follower"))
			}
		})
	}
}

// A restore that carries on keeps the work for one node only if that is a member.
func TestCarryOnWithOtherMembers(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", EveryNode: true})
	b.commit(announced("b", 4, "h"), triggerCommand(&command.Trigger{Job: "j", Execution: "x"}))
	restored, _ := b.restoredAfter(minute, true)
	wantEnd(t, restored.record(store.TargetKey("x", "a")), pending, store.Reason_REASON_NONE)
	wantEnd(t, restored.record(store.TargetKey("x", "b")), store.Status_STATUS_LOST, store.Reason_REASON_NODE)
}

func sleepCommand(job, exec string, token uint64, now, until int64) *command.Command {
	return &command.Command{Now: now, Body: &command.Command_Finish{Finish: &command.Finish{
		Job: job, Execution: exec, Token: token, Status: store.Status_STATUS_FAILED, Started: now, Ended: now, Snooze: true, Sleep: true, RetryAt: until,
	}}}
}

// Of all that a random log has left unfinished, a restore keeps only sleepers that any node may run, with every index
// and counter right.
func TestSettleKeepsSleepers(t *testing.T) {
	t.Parallel()
	kept := 0
	for seed := range testlong.Size[uint64](2, 6) {
		old := newScenario(t, seed)
		old.follows, old.grouped = seed%2 == 1, seed%3 > 0
		old.entry(&command.Command{Now: old.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
		for range 300 {
			old.step()
			for _, a := range old.last.Assigned {
				if a.Execution.Token%4 == 0 {
					old.entry(sleepCommand(a.Job, a.Exec, a.Execution.Token, old.now, old.now+60*minute))
				}
			}
		}
		st, now := memoryStore(t), old.now
		copySnapshot(t, old.f.st, st)
		summary, err := Settle(t.Context(), st, now, func(string, *store.Job, *store.Schedule) (*command.Span, int64, error) { return nil, now + second, nil })
		if err != nil {
			t.Fatal(err)
		}
		kept += summary.Sleeping
		err = st.View(func(r *store.Reader) error {
			return r.Active("", "", "", func(job, exec string, _ *store.Active) (bool, error) {
				x, err := r.Execution(job, exec)
				summary.Sleeping--
				if !x.Sleeping || x.ReadyAt <= now || boundToNode(x) {
					t.Errorf("seed %d keeps {%v}", seed, x)
				}
				return true, err
			})
		})
		err = errors.Join(err, (&scenario{t: t, f: newApplier(t, st, nil)}).audit())
		if err != nil || summary.Sleeping != 0 {
			t.Errorf("seed %d counts %d sleepers too many: %v", seed, summary.Sleeping, err)
		}
	}
	if kept == 0 {
		t.Error("no log has left a sleeper")
	}
}

// A sleeper is lost if only a node of the old scheduler may run it, or if a sweep, which no restore loads, is to end it.
func TestSettleEndsSleepersThatMustNotGoOn(t *testing.T) {
	t.Parallel()
	for exec, everyNode := range map[string]bool{"x": false, store.TargetKey("x", "a"): true} {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h", EveryNode: everyNode})
		b.commit(triggerCommand(&command.Trigger{Job: "j", Execution: "x"}))
		b.commit(sleepCommand("j", exec, b.record(exec).Token, b.now, b.now+2*minute))
		if !everyNode {
			tx := b.f.st.Begin()
			sweep := &store.Sweep{Replacements: []*preemption{{Sequence: tx.Applied().Sequence, Status: store.Status_STATUS_CANCELED}}}
			if err := errors.Join(tx.PutSweep("j", sweep), tx.Commit()); err != nil {
				t.Fatal(err)
			}
		}
		if _, summary := b.restoredAfter(minute, false); !b.record(exec).Sleeping || summary != (Settled{Jobs: 1, Lost: 1}) {
			t.Errorf("%s: %+v", exec, summary)
		}
	}
}

// A restore prepares all jobs and triggers, also if they are more than one step takes.
func TestSettleManyJobsAndTriggers(t *testing.T) {
	t.Parallel()
	const n = workMax + 5
	b := triggered(&store.Definition{Handler: "h"}, &command.Trigger{At: 1_010 * second})(t, n)
	b.add(n, func(id string) *command.Command {
		return &command.Command{Body: &command.Command_Put{Put: &command.Put{Job: "k" + id, NextDue: b.now, Definition: &store.Definition{Handler: "h", Schedule: "@"}}}}
	})
	if _, summary := b.restoredAfter(minute, false); summary != (Settled{Jobs: n + 1, Missed: 7*n + n}) {
		t.Errorf("%+v", summary)
	}
}

// A backup whose count of waiting triggers is wrong is refused, because reminders may be lost. The error says whose.
func TestSettleRefusesMissingTriggers(t *testing.T) {
	t.Parallel()
	b := triggered(&store.Definition{Handler: "h"}, &command.Trigger{At: 2_000 * second})(t, 2)
	tx := b.f.st.Begin()
	if err := errors.Join(tx.DeleteWaitingTrigger("j", store.TriggerEntry{At: 2_000 * second, Exec: b.newest}), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	if _, err := Settle(t.Context(), b.f.st, b.now, nil); !errors.Is(err, store.ErrCorrupt) || !strings.HasPrefix(err.Error(), "job j:") {
		t.Errorf("got %v", err)
	}
}

// A restore recounts the triggers of a job, also if only its counts or only the indexes know of any.
func TestSettleRecountsTriggers(t *testing.T) {
	t.Parallel()
	ended := &store.Execution{Origin: store.Origin_ORIGIN_TRIGGER, Key: "k", Status: store.Status_STATUS_SUCCEEDED, EndedAt: 1, InEndedTriggers: true}
	waiting := &store.Execution{Origin: store.Origin_ORIGIN_TRIGGER, Status: store.Status_STATUS_PENDING, Wait: store.Wait_WAIT_TRIGGER, ReadyAt: minute}
	for name, c := range map[string]struct {
		counts *store.Schedule
		listed *store.Execution
		keyed  uint64
		want   error
	}{
		"an ended one is listed":   {&store.Schedule{}, ended, 1, nil},
		"ended ones are counted":   {&store.Schedule{EndedKeyedTriggers: 2}, nil, 0, nil},
		"a timed one is counted":   {&store.Schedule{EndedTimedTriggers: 1}, nil, 0, nil},
		"a waiting one is listed":  {&store.Schedule{}, waiting, 0, store.ErrCorrupt},
		"a waiting one is counted": {&store.Schedule{WaitingTriggers: 1}, nil, 0, store.ErrCorrupt},
	} {
		st := memoryStore(t)
		tx := st.Begin()
		tx.Applied().Sequence, c.counts.Generation = 1, 1
		err := errors.Join(tx.PutJob("j", &store.Job{Generation: 1, Definition: &store.Definition{}}), tx.PutSchedule("j", c.counts))
		switch c.listed {
		case ended:
			err = errors.Join(err, tx.PutExecution("j", "x", ended), tx.PutEndedTrigger("j", store.KeyedTrigger, store.TriggerEntry{At: 1, Exec: "x"}))
		case waiting:
			err = errors.Join(err, tx.PutExecution("j", "x", waiting), tx.PutWaitingTrigger("j", store.TriggerEntry{At: minute, Exec: "x"}))
		}
		if err := errors.Join(err, tx.Commit()); err != nil {
			t.Fatal(err)
		}
		if _, err := Settle(t.Context(), st, second, nil); !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), "triggers that wait") {
			t.Errorf("%s: %v", name, err)
		}
		err = st.View(func(r *store.Reader) (err error) {
			c.counts, err = r.Schedule("j")
			return err
		})
		if err != nil || c.counts.EndedKeyedTriggers != c.keyed || c.counts.EndedTimedTriggers != 0 {
			t.Errorf("%s: the schedule is %v: %v", name, c.counts, err)
		}
	}
}
