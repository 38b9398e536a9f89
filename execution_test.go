package chronos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func TestEachWayToWaitIsShown(t *testing.T) {
	now := time.Now()
	for value, name := range store.Wait_name {
		x := &store.Execution{Status: store.Status_STATUS_PENDING, Wait: store.Wait(value), ReadyAt: now.Add(time.Hour).UnixNano()}
		if shown := executionFrom("job", "1", x, now).Waiting; (shown == WaitingNone) != (x.Wait == store.Wait_WAIT_NONE) {
			t.Errorf("%s is shown as %q", name, shown)
		}
	}
}

func TestStartOfAnAttempt(t *testing.T) {
	const lost, failed = store.Status_STATUS_LOST, store.Status_STATUS_FAILED
	two := []*store.Attempt{{Started: 10, Ended: 20}, {Started: 20, Ended: 30}}
	for name, c := range map[string]struct {
		earlier []*store.Attempt
		attempt *store.Attempt
		want    int64
	}{
		"lost, and ready before the last one ended": {two, &store.Attempt{Status: lost, Started: 10, Ended: 40}, 30},
		"lost, and ready later":                     {two, &store.Attempt{Status: lost, Started: 35, Ended: 40}, 35},
		"lost, by a clock that is behind":           {two, &store.Attempt{Status: lost, Started: 10, Ended: 25}, 25},
		"lost before its due time":                  {nil, &store.Attempt{Status: lost, Started: 10, Ended: 8}, 8},
		"terminated":                                {two, &store.Attempt{Status: store.Status_STATUS_TERMINATED, Started: 10, Ended: 40}, 30},
		"reported by a clock that is behind":        {two, &store.Attempt{Status: failed, Started: 25, Ended: 40}, 25},
	} {
		if got := startOf(c.attempt, c.earlier); got != c.want {
			t.Errorf("%s: it started at %d, want %d", name, got, c.want)
		}
	}
}

// An attempt that has worked with a wrong answer, as from PreviousSuccess, fails although it asks to sleep.
func TestSleepHidesNoFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		job := Define(s, Job{ID: "job"}, func(ctx context.Context, x Execution, _ int) error {
			if x.Attempt == 1 {
				ctx.Value(handlerCallKey{}).(*handlerCall).fail(errors.New("unreadable"))
			}
			return Sleep(ctx, "nap", time.Hour)
		})
		go func() { _ = s.Run(t.Context()) }()
		x, err := job.Trigger(t.Context(), 1, TriggerRequest{})
		if err == nil {
			x, err = s.Wait(t.Context(), x.ID)
		}
		if err != nil || x.Status != StatusFailed {
			t.Errorf("%+v (%v)", x, err)
		}
	})
}

// longestKeys writes a record of each kind under the longest key that the limits of validate.go allow.
// Names of nodes and locks have the limit of a job's ID.
var longestKeys = func() map[string]func(*store.Tx) error {
	id, node, lock := strings.Repeat("j", maxID), strings.Repeat("n", maxID), strings.Repeat("l", maxID)
	exec := store.TargetKey(store.ExecutionKey(math.MaxInt64, store.Origin_ORIGIN_TRIGGER, hexID(uuid.Max())), node)
	class := "handler:" + strings.Repeat("h", maxHandler) + strings.Repeat("l", maxLabels*(maxLabelKey+maxLabelValue+3))
	waiting := store.WaitingEntry{Class: store.QueueName(class, id, exec), Rank: math.MaxInt64, Job: id, Exec: exec}
	group := store.GroupID{Job: id, Name: strings.Repeat("g", maxKey), Node: node}
	return map[string]func(*store.Tx) error{
		"PutGroup": func(tx *store.Tx) error { return tx.PutGroup(group, &store.Group{}) },
		"PutGroupSweep": func(tx *store.Tx) error {
			return tx.PutGroupSweep(store.GroupSweepID{Group: group}, &store.GroupSweep{})
		},
		"PutGroupPause":   func(tx *store.Tx) error { return tx.PutGroupPause(id, group.Name, &store.GroupPause{}) },
		"PutAllJobsPause": func(tx *store.Tx) error { return tx.PutAllJobsPause(group.Name, &store.GroupPause{}) },
		"PutGroupSchedule": func(tx *store.Tx) error {
			return tx.PutGroupSchedule(id, group.Name, &store.GroupSchedule{State: &store.Schedule{}})
		},
		"PutAwaits": func(tx *store.Tx) error { return tx.PutAwaits(id, exec, &store.Awaits{}) },
		"PutSignalValue": func(tx *store.Tx) error {
			return tx.PutSignalValue(id, exec, strings.Repeat("n", store.MaxStepName), nil)
		},
		"PutChildList": func(tx *store.Tx) error { return tx.PutChildList(math.MaxUint64, &store.ChildList{}) },
		"PutUnborn":    func(tx *store.Tx) error { return tx.PutUnborn(math.MaxUint64, math.MaxUint32, nil) },
		"PutChild":     func(tx *store.Tx) error { return tx.PutChild(math.MaxUint64, exec, &store.Child{}) },
		"PutKinds":     func(tx *store.Tx) error { return tx.PutKinds(&store.Kinds{}) },
		"PutActivity": func(tx *store.Tx) error {
			return tx.PutActivity(store.ByHour, &store.Activity{Kind: math.MaxUint32, Period: math.MaxInt64})
		},
		"PutErasure":       func(tx *store.Tx) error { return tx.PutErasure(math.MaxUint64, &store.Erasure{}) },
		"PutErasureRounds": func(tx *store.Tx) error { return tx.PutErasureRounds(&store.ErasureRounds{}) },
		"PutNotable":       func(tx *store.Tx) error { return tx.PutNotable(&store.Notable{Kind: store.NotableKind_NOTABLE_ERASED}) },
		"PutNotableList": func(tx *store.Tx) error {
			return tx.PutNotableList(store.NotableKind_NOTABLE_ERASED, &store.NotableList{})
		},
		"PutPruned":     func(tx *store.Tx) error { return tx.PutPruned(&store.Pruned{}) },
		"PutSweep":      func(tx *store.Tx) error { return tx.PutSweep(id, &store.Sweep{}) },
		"PutFormerKey":  func(tx *store.Tx) error { return tx.PutFormerKey(id, exec, strings.Repeat("k", maxKey), "") },
		"PutActive":     func(tx *store.Tx) error { return tx.PutActive(id, exec, &store.Active{}) },
		"PutCreation":   func(tx *store.Tx) error { return tx.PutCreation(id, math.MaxUint64) },
		"PutBackfill":   func(tx *store.Tx) error { return tx.PutBackfill(id, &store.BackfillCount{}) },
		"PutChange":     func(tx *store.Tx) error { return tx.PutChange(id, math.MaxUint64, &store.JobChange{}) },
		"PutCheckpoint": func(tx *store.Tx) error { return tx.PutCheckpoint(id, exec, &store.Checkpoint{}) },
		"PutFollowNotice": func(tx *store.Tx) error {
			return tx.PutFollowNotice(&store.FollowNotice{Parent: &store.Parent{Sequence: math.MaxUint64}})
		},
		"PutFollower":      func(tx *store.Tx) error { return tx.PutFollower(id, math.MaxUint64, &store.Follower{}) },
		"PutLogs":          func(tx *store.Tx) error { return tx.PutLogs(id, exec, &store.Logs{}) },
		"PutParent":        func(tx *store.Tx) error { return tx.PutParent(id, exec, math.MaxUint64, &store.Parent{}) },
		"PutDue":           func(tx *store.Tx) error { return tx.PutDue(store.DueEntry{At: 1, Kind: 1, Job: id, Exec: exec}) },
		"PutEvents":        func(tx *store.Tx) error { return tx.PutEvents(math.MaxUint64, &store.Events{}) },
		"PutRemovedEvents": func(tx *store.Tx) error { return tx.PutRemovedEvents(&store.RemovedEvents{}) },
		"PutExecution":     func(tx *store.Tx) error { return tx.PutExecution(id, exec, &store.Execution{}) },
		"PutFailure": func(tx *store.Tx) error {
			return tx.PutFailure(store.Failure{Status: store.Status_STATUS_LOST, Due: math.MaxInt64, Job: id, Exec: exec})
		},
		"PutFailureIndex": func(tx *store.Tx) error { return tx.PutFailureIndex(&store.FailureIndex{}) },
		"PutHeld":         func(tx *store.Tx) error { return tx.PutHeld(lock, &store.Held{}) },
		"PutJob":          func(tx *store.Tx) error { return tx.PutJob(id, &store.Job{}) },
		"PutWaitingTrigger": func(tx *store.Tx) error {
			return tx.PutWaitingTrigger(id, store.TriggerEntry{At: math.MaxInt64, Exec: exec})
		},
		"PutEndedTrigger": func(tx *store.Tx) error {
			return tx.PutEndedTrigger(id, store.KeyedTrigger, store.TriggerEntry{At: math.MaxInt64, Exec: exec})
		},
		"PutCarriedOn":  func(tx *store.Tx) error { return tx.PutCarriedOn(math.MaxInt64) },
		"PutLoading":    func(tx *store.Tx) error { return tx.PutLoading(&store.Loading{}) },
		"PutLock":       func(tx *store.Tx) error { return tx.PutLock(store.TargetKey(id, node), &store.Lock{}) },
		"PutBareKey":    func(tx *store.Tx) error { return tx.PutBareKey(id, &store.BareKey{Hash: store.BareHash("k")}) },
		"PutPayload":    func(tx *store.Tx) error { return tx.PutPayload(id, exec, nil) },
		"PutPlaces":     func(tx *store.Tx) error { return tx.PutPlaces(strings.Repeat("k", maxKeyName), &store.Places{}) },
		"PutRetention":  func(tx *store.Tx) error { return tx.PutRetention(&store.Retention{}) },
		"PutFence":      func(tx *store.Tx) error { return tx.PutFence(math.MaxUint32, &store.Fence{}) },
		"PutResults":    func(tx *store.Tx) error { return tx.PutResults(math.MaxUint64, &store.Answers{}) },
		"PutSchedule":   func(tx *store.Tx) error { return tx.PutSchedule(id, &store.Schedule{}) },
		"PutSession":    func(tx *store.Tx) error { return tx.PutSession(node, &store.Session{}) },
		"PutTriggerKey": func(tx *store.Tx) error { return tx.PutTriggerKey(id, strings.Repeat("k", maxKey), exec) },
		"PutVersion":    func(tx *store.Tx) error { return tx.PutVersion(id, math.MaxUint64, &store.Version{}) },
		"PutWaiting":    func(tx *store.Tx) error { return tx.PutWaiting(waiting) },
	}
}()

// TestKeysFit: no text that a call accepts makes a key that the store refuses.
func TestKeysFit(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	tx := st.Begin()
	defer tx.Discard()
	for of, i := reflect.TypeFor[*store.Tx](), 0; i < of.NumMethod(); i++ {
		name := of.Method(i).Name
		if !strings.HasPrefix(name, "Put") || name == "Put" {
			continue
		}
		put := longestKeys[name]
		if put == nil {
			t.Errorf("store.Tx.%s: say in longestKeys what its longest key is", name)
			continue
		}
		if err := put(tx); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := tx.PutJob(strings.Repeat("j", 5_000), &store.Job{}); !errors.Is(err, store.ErrTooBig) {
		t.Errorf("a key of 5,000 bytes: %v", err) // else the test is blind
	}
}

// changeCounter counts the records that commits change, by their prefix.
type changeCounter struct {
	mu      sync.Mutex
	store   *store.Store // nil until the counting begins
	records map[string]string
	changed map[string]float64
}

// compare counts how the state differs from that at the call before.
func (c *changeCounter) compare() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store == nil {
		return
	}
	count := func(key string) { c.changed[key[:strings.IndexByte(key, '/')+1]]++ }
	gone := c.records
	c.records = make(map[string]string, len(gone))
	_ = c.store.Dump(func(key, value []byte) error { // without records, the test fails for its counts
		if old, had := gone[string(key)]; gone != nil && (!had || old != string(value)) {
			count(string(key))
		}
		c.records[string(key)] = string(value)
		delete(gone, string(key))
		return nil
	})
	for key := range gone {
		count(key)
	}
}

// The cost of an execution follows the number of records that it changes. A feature that needs a higher limit here
// makes every user's work dearer.
func TestRecordsChangedPerExecution(t *testing.T) {
	const n = 2_000
	trigger := func(request func(i int) TriggerRequest) func(context.Context, *Scheduler) error {
		return func(ctx context.Context, s *Scheduler) error {
			requests := make([]TriggerRequest, n)
			for i := range requests {
				requests[i] = request(i)
			}
			_, err := s.TriggerAll(ctx, "customer/0000", requests)
			return err
		}
	}
	for name, c := range map[string]struct {
		jobs  int
		job   Job
		start func(context.Context, *Scheduler) error
		most  float64
	}{
		"a crowd":  {n, Job{Schedule: Cron("1 0 * * *")}, func(context.Context, *Scheduler) error { return nil }, 4.9},
		"triggers": {1, Job{Overlap: OverlapAllowAll}, trigger(func(int) TriggerRequest { return TriggerRequest{} }), 2.9},
		"items with a payload, a key and a group": {1, Job{}, trigger(func(i int) TriggerRequest {
			return TriggerRequest{Payload: []byte("{}"), Key: fmt.Sprint(i), Group: fmt.Sprint(i)}
		}), 12.9},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				counter := &changeCounter{changed: map[string]float64{}}
				o := Options{InMemory: true, Retention: Retention{Count: -1}, Logger: slog.New(slog.DiscardHandler)}
				o.hooks.Raft = func(cfg *raftfsm.Config) {
					next := cfg.OnApply
					cfg.OnApply = func(eff *raftfsm.Effects) { counter.compare(); next(eff) }
				}
				s, err := New(o)
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				jobs := make([]Job, c.jobs)
				for i := range jobs {
					jobs[i] = c.job
					jobs[i].ID, jobs[i].Handler = fmt.Sprintf("customer/%04d", i), "h"
				}
				if err := s.Handle("h", func(context.Context, Execution) error { time.Sleep(time.Second); return nil }); err != nil {
					t.Fatal(err)
				}
				if _, err := s.PutAll(t.Context(), jobs); err != nil {
					t.Fatal(err)
				}
				go func() { _ = s.Run(t.Context()) }() // Close ends it
				time.Sleep(55 * time.Second)
				counter.mu.Lock()
				counter.store = s.node.Store()
				counter.mu.Unlock()
				counter.compare()
				if err := c.start(t.Context(), s); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second)
				counter.mu.Lock()
				defer counter.mu.Unlock()
				total, each := 0.0, maps.Clone(counter.changed)
				for prefix := range each {
					each[prefix] /= n
					total += each[prefix]
				}
				t.Logf("%.2f records for each execution: %v", total, each)
				if total > c.most || each["executions/"] < 2 {
					t.Errorf("want at most %.1f, among them the start and the end", c.most)
				}
			})
		})
	}
}
