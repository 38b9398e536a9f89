package planner

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A job whose instant has come and that is busy for half a second, because a node
// far away was asked to give an attempt back, is asked for now and then, and not
// without end.
func TestBusyAfterTheInstant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		due := time.Now().UnixNano()
		tx := beginIndexed(t, st)
		err = errors.Join(
			tx.PutJob("j", &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Schedule: "@every 1h", Handler: "h"}}),
			tx.PutSchedule("j", &store.Schedule{Generation: 1, NextDue: due}),
			tx.PutDue(store.DueEntry{At: due, Kind: store.DueTick, Job: "j"}),
			tx.Commit(),
		)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer stop()
		asked := 0
		p := New(Config{
			View: st.View, Schedules: new(schedule.Cache), LookAhead: time.Second, Logger: slog.New(slog.DiscardHandler),
			Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
				if asked++; asked > 1_000 {
					stop() // no time passes: it would go on for ever
				}
				out := make([]*raftfsm.Result, len(cmds))
				for i := range out {
					out[i] = &raftfsm.Result{Code: raftfsm.Code_CODE_BUSY}
				}
				return out, nil
			},
		})
		p.Run(ctx)
		if asked < 10 || asked > 60 {
			t.Errorf("asked %d times in half a second", asked)
		}
	})
}

// A pause has recalled the run of a due time, and the job is resumed while a trigger runs. If that run has
// ended, the schedule moves on without it. Otherwise its node may still give it back, so it stays in the Fire.
func TestFireOmitsRunEndedDuringRecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for status, wantRuns := range map[store.Status]int{store.Status_STATUS_CANCELED: 0, store.Status_STATUS_PENDING: 1} {
			st, due := storeAhead(t), time.Now().UnixNano()
			tx, def := st.Begin(), &store.Definition{Schedule: "@every 10s", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}
			mustCommit(t, tx,
				tx.PutJob("resumed", &store.Job{Generation: 1, Version: 1, Definition: def}),
				tx.PutSchedule("resumed", &store.Schedule{Generation: 1, NextDue: due, LastDue: due, Active: 1}),
				tx.PutDue(store.DueEntry{At: due, Kind: store.DueTick, Job: "resumed"}),
				tx.PutExecution("resumed", store.ScheduledKey(due, 1), &store.Execution{Due: due, Status: status, RecallAt: due - 1}),
			)
			work, err := New(Config{View: st.View, Schedules: new(schedule.Cache), Logger: slog.New(slog.DiscardHandler)}).collect()
			if err != nil || len(work) != 1 {
				t.Fatalf("%v: planned %v, %v", status, work, err)
			}
			if fire := work[0].cmd.GetFire(); len(fire.Runs) != wantRuns || fire.NextDue != due+10*sec {
				t.Errorf("%v: fire is %v, want %d runs", status, fire, wantRuns)
			}
		}
	})
}

// beginIndexed begins a transaction in which an empty state has all its indexes, as on an open node. Otherwise the
// planner's indexer would propose commands, too.
func beginIndexed(t *testing.T, st *store.Store) *store.Tx {
	t.Helper()
	tx := st.Begin()
	_, err := tx.ExtendQueryIndex(1, 1, nil)
	if err := errors.Join(err, tx.PutKinds(&store.Kinds{Complete: true})); err != nil {
		t.Fatal(err)
	}
	return tx
}
