package planner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// history is a janitor with a default age of an hour, on a state that only the test changes.
type history struct {
	*janitor
	t        *testing.T
	st       *store.Store
	now      time.Time
	isBehind func() bool
	mostDone int   // how many names one command is done with
	failure  error // what proposals return

	named    []string // the jobs of the names that the last round has sent
	commands int      // that had them
	pruned   []string // the jobs that got a Prune
}

func newHistory(t *testing.T) *history {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	h := &history{t: t, st: st, now: time.Unix(1e9, 0), mostDone: expiredPerCommand, isBehind: func() bool { return false }}
	cfg := Config{View: st.View, Propose: h.propose, Now: func() time.Time { return h.now }, Retention: Retention{Age: time.Hour}}
	h.janitor = newJanitor(cfg, func() time.Duration { return map[bool]time.Duration{true: time.Second}[h.isBehind()] })
	h.setRunning(true)
	h.write(func(tx *store.Tx) error {
		tx.Applied().Level = raftfsm.Level
		_, err := tx.ExtendQueryIndex(1, 1, nil)
		return err
	})
	return h
}

func (h *history) write(fn func(*store.Tx) error) {
	tx := h.st.Begin()
	if err := errors.Join(fn(tx), tx.Commit()); err != nil {
		h.t.Fatal(err)
	}
}

// add stores a job with a success that ended so long ago. change may alter its records.
func (h *history) add(id string, ago time.Duration, change func(*store.Job, *store.Schedule, string)) {
	at := h.now.Add(-ago).UnixNano()
	job, st, exec := &store.Job{Generation: 1, Version: 2, Definition: &store.Definition{}}, &store.Schedule{Rows: 1}, store.ScheduledKey(at, 1)
	if change != nil {
		change(job, st, exec)
	}
	h.write(func(tx *store.Tx) error {
		return errors.Join(tx.PutJob(id, job), tx.PutSchedule(id, st),
			tx.PutExecution(id, exec, &store.Execution{Status: store.Status_STATUS_SUCCEEDED, Due: at, EndedAt: at}))
	})
}

func (h *history) propose(_ context.Context, cmds []*raftfsm.Command) (results []*raftfsm.Result, _ error) {
	for _, c := range cmds {
		ids := c.GetPruneExpired().GetExecutions()
		for _, id := range ids {
			job, _, _ := store.SplitID(id)
			h.named = append(h.named, job)
		}
		if prune := c.GetPrune(); prune != nil {
			h.pruned = append(h.pruned, prune.Job)
		} else {
			h.commands++
		}
		results = append(results, &raftfsm.Result{Count: uint64(min(len(ids), h.mostDone))})
	}
	return results, h.failure
}

// round runs retention a minute later, and checks whose records it names.
func (h *history) round(want ...string) {
	h.t.Helper()
	h.now, h.named, h.commands, h.pruned = h.now.Add(time.Minute), nil, 0, nil
	if err := h.prune(h.t.Context()); !errors.Is(err, h.failure) {
		h.t.Fatal(err)
	}
	if !slices.Equal(h.named, want) {
		h.t.Errorf("retention names records of %q, want %q", h.named, want)
	}
}

func TestExpiredRecordsAreNamedOnce(t *testing.T) {
	h := newHistory(t)
	h.add("old", 2*time.Hour, nil)
	h.add("at the limit", 59*time.Minute, nil)
	h.add("newest success", 2*time.Hour, func(_ *store.Job, st *store.Schedule, exec string) { st.NewestSuccesses = []string{exec} })
	h.add("with a key", 2*time.Hour, func(_ *store.Job, st *store.Schedule, exec string) {
		st.NewestSuccesses, st.EndedKeyedTriggers = []string{exec}, 1
	})
	h.add("own age", 2*time.Hour, func(job *store.Job, _ *store.Schedule, _ string) { job.Definition.KeepAge = int64(24 * time.Hour) })
	h.add("long", 2*time.Hour, func(_ *store.Job, st *store.Schedule, _ string) { st.Rows = longLedger + 1 })
	h.round("old", "with a key")
	h.round("at the limit")
	h.round()
	all := []string{"at the limit", "old", "with a key"}

	h.observe(&raftfsm.Effects{Loaded: true})
	h.failure = errors.New("no leader")
	h.round(all...)
	h.failure = nil
	h.round(all...)
	h.round()

	h.setRunning(true) // as in a new term
	h.round(all...)
}

// During a restore, the state machine refuses the command. It is not repeated.
func TestRefusedNamesAreNotRepeated(t *testing.T) {
	h := newHistory(t)
	h.add("old", 2*time.Hour, nil)
	h.cfg.Propose = func(ctx context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
		if _, err := h.propose(ctx, cmds); err != nil || h.commands > 1 {
			t.Fatal("it is repeated")
		}
		return []*raftfsm.Result{{Code: raftfsm.Code_CODE_CONFLICT}}, nil
	}
	h.round("old")
}

// With a very short age, an end may be committed after the round in which it has expired.
func TestLateEndIsNamed(t *testing.T) {
	h := newHistory(t)
	h.cfg.Retention.Age = time.Second
	h.round()
	h.add("late", 10*time.Second, nil)
	h.round("late")
}

func TestOneCommandNamesHundreds(t *testing.T) {
	h := newHistory(t)
	var jobs []string
	for i := range expiredPerCommand + 1 {
		jobs = append(jobs, fmt.Sprintf("%04d", i))
		h.add(jobs[i], 2*time.Hour, nil)
	}
	if h.round(jobs...); h.commands != 2 {
		t.Errorf("%d commands", h.commands)
	}
	// If a command is done with only a few, the next ones do not repeat all the rest.
	h.setRunning(true)
	h.mostDone, h.named = 10, nil
	if err := h.prune(t.Context()); err != nil || len(h.named) > 4*len(jobs) || len(slices.Compact(slices.Sorted(slices.Values(h.named)))) != len(jobs) {
		t.Errorf("%d names for %d records: %v", len(h.named), len(jobs), err)
	}
}

// A job in which something has ended is searched for old records only if the query index does not serve it.
func TestPruneWhereTheIndexDoesNotServe(t *testing.T) {
	for name, c := range map[string]struct {
		withoutIndex  bool
		named, pruned []string
	}{
		"an index": {false, []string{"default"}, []string{"long", "own"}},
		"no index": {true, nil, []string{"default", "long", "own"}},
	} {
		h := newHistory(t)
		if c.withoutIndex {
			h.write((*store.Tx).RestartQueryIndex)
		}
		h.add("default", 2*time.Hour, nil)
		h.add("long", 2*time.Hour, func(_ *store.Job, st *store.Schedule, _ string) { st.Rows = longLedger + 1 })
		h.add("own", 2*time.Minute, func(job *store.Job, _ *store.Schedule, _ string) { job.Definition.KeepAge = int64(time.Minute) })
		for _, job := range []string{"default", "long", "own"} {
			h.observe(&raftfsm.Effects{Changes: []raftfsm.Change{{Kind: raftfsm.ExecutionEnded, Job: job, Execution: &store.Execution{}}}})
		}
		h.scanFrom = "z" // the scan of all jobs is elsewhere
		if h.round(c.named...); !slices.Equal(h.pruned, c.pruned) {
			t.Errorf("%s: a Prune for %q, want %q", name, h.pruned, c.pruned)
		}
		if h.round(); !slices.Contains(h.pruned, "default") {
			t.Errorf("%s: the scan of all jobs finds only %q", name, h.pruned)
		}
	}
}

// Without a default age, nothing has expired.
func TestNoAgeNamesNothing(t *testing.T) {
	h := newHistory(t)
	h.cfg.Retention.Age = 0
	h.add("old", 2*time.Hour, nil)
	h.round()
}

// Retention waits for a crowd that begins in the middle of a round, but not for a lasting overload.
func TestRetentionGivesWay(t *testing.T) {
	for crowd, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, 24 * time.Hour: giveWayMax} {
		synctest.Test(t, func(t *testing.T) {
			h := newHistory(t)
			h.add("a", 2*time.Hour, nil)
			began, calls := time.Now(), 0
			h.isBehind = func() bool { calls++; return calls > 1 && time.Since(began) < crowd }
			h.cfg.Propose = func(ctx context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
				if waited := time.Since(began); waited != want {
					t.Errorf("with a crowd of %v, retention proposes after %v", crowd, waited)
				}
				return h.propose(ctx, cmds)
			}
			h.round("a")
		})
	}
}
