package planner

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A deletion ends all executions of its job, also if the program that asked for it ended after the first
// step. Retention continues until none is left.
func TestPruneFinishesDeletion(t *testing.T) {
	wantDeletionFinished(t, &store.Schedule{Generation: 1, WaitingTriggers: 3})
	wantDeletionFinished(t, &store.Schedule{Generation: 1, GroupSchedules: 3})
}

func wantDeletionFinished(t *testing.T, rest *store.Schedule) {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	now := time.Unix(1e9, 0)
	tx := st.Begin()
	for job, deleted := range map[string]bool{"deleted": true, "other": false} {
		err = errors.Join(err,
			tx.PutJob(job, &store.Job{Generation: 1, Version: 2, Deleted: deleted, UpdatedAt: now.UnixNano(), Definition: &store.Definition{}}),
			tx.PutSchedule(job, rest))
	}
	if err = errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	left := uint64(3)
	j := newJanitor(Config{View: st.View, Now: func() time.Time { return now }, Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
		d := cmds[0].GetDelete()
		if len(cmds) != 1 || d.GetJob() != "deleted" || !d.HasExpect || d.ExpectVersion != 0 || left == 0 {
			t.Fatalf("with %d executions left, retention proposes %v", left, cmds)
		}
		left--
		return []*raftfsm.Result{{Count: left}}, nil
	}}, func() time.Duration { return 0 })
	if err := j.prune(t.Context()); err != nil || left != 0 {
		t.Errorf("%d executions are left: %v", left, err)
	}
}
