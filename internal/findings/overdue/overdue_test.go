package overdue

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/findings/logging"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Without a listener, as in a program that only reads Status, nothing stays in memory of
// jobs that were overdue and have been deleted.
func TestDeletedJobsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(store.Options{InMemory: true})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		log := slog.New(slog.DiscardHandler)
		no := func() bool { return false }
		m := New(Config{
			View: st.View, Leads: no, Now: time.Now, Logger: log, EventLog: logging.New(logging.Config{Logger: log}),
			Listeners: Listeners{Any: no, AnyNew: no},
		})
		m.Start()
		defer m.Stop()
		for i := range 20 {
			for _, deleted := range []bool{false, true} {
				changeJobs(t, st, m, i, deleted)
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				if n, _ := m.Overdue(); (n == 100) == deleted {
					t.Fatalf("%d overdue, deleted %v", n, deleted)
				}
			}
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		if n := len(m.unreported); n > 500 {
			t.Errorf("%d are still to be reported, of %d jobs", n, len(m.jobs))
		}
	})
}

// changeJobs puts or deletes 100 jobs that have to succeed within a minute.
func changeJobs(t *testing.T, st *store.Store, m *Monitor, group int, deleted bool) {
	t.Helper()
	tx := st.Begin()
	defer tx.Discard()
	eff := &raftfsm.Effects{}
	for i := range 100 {
		id := fmt.Sprintf("job-%d-%d", group, i)
		rec := &store.Job{Version: 1, Deleted: deleted, Definition: &store.Definition{SucceedWithin: int64(time.Minute)}}
		if err := tx.PutJob(id, rec); err != nil {
			t.Fatal(err)
		}
		if err := tx.PutSchedule(id, &store.Schedule{SucceedFrom: time.Now().UnixNano()}); err != nil {
			t.Fatal(err)
		}
		eff.Changes = append(eff.Changes, raftfsm.Change{Kind: raftfsm.JobPut, Job: id, Limited: true})
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	m.Observe(eff)
}
