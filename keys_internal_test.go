package chronos

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/store"
)

// longestKeys writes a record of each kind under the longest key that the limits of validate.go allow.
// Names of nodes and locks have the limit of a job's ID.
var longestKeys = func() map[string]func(*store.Tx) error {
	id, node, lock := strings.Repeat("j", maxID), strings.Repeat("n", maxID), strings.Repeat("l", maxID)
	exec := store.TargetKey(store.ExecutionKey(math.MaxInt64, store.Origin_ORIGIN_TRIGGER, hexID(uuid.Max)), node)
	class := "handler:" + strings.Repeat("h", maxHandler) + strings.Repeat("l", maxLabels*(maxLabelKey+maxLabelValue+3))
	waiting := store.WaitingEntry{Class: store.QueueName(class, id, exec), Rank: math.MaxInt64, Job: id, Exec: exec}
	group := store.GroupID{Job: id, Name: strings.Repeat("g", maxKey), Node: node}
	return map[string]func(*store.Tx) error{
		"PutGroup": func(tx *store.Tx) error { return tx.PutGroup(group, &store.Group{}) },
		"PutGroupSweep": func(tx *store.Tx) error {
			return tx.PutGroupSweep(store.GroupSweepID{Group: group}, &store.GroupSweep{})
		},
		"PutGroupPause": func(tx *store.Tx) error { return tx.PutGroupPause(id, group.Name, &store.GroupPause{}) },
		"PutKinds":      func(tx *store.Tx) error { return tx.PutKinds(&store.Kinds{}) },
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
		"PutPayload":    func(tx *store.Tx) error { return tx.PutPayload(id, exec, nil) },
		"PutPlaces":     func(tx *store.Tx) error { return tx.PutPlaces(strings.Repeat("k", maxKeyName), &store.Places{}) },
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
