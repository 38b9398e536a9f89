package moving

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/chronos-go/chronos/internal/testutil/testdb"
)

// TestRiverBefore runs the code for River with PostgreSQL.
func TestRiverBefore(t *testing.T) {
	pool, err := pgxpool.New(t.Context(), testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := migrator.Migrate(t.Context(), rivermigrate.DirectionUp, nil); err != nil {
		t.Fatal(err)
	}
	config, err := riverBefore()
	if err != nil {
		t.Fatal(err)
	}
	client, err := river.NewClient(riverpgxv5.New(pool), config)
	if err != nil {
		t.Fatal(err)
	}
	reports.Store(0)
	if err := client.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	waitFor(t, &reports, 1) // RunOnStart
	if err := client.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	t.Run("tasks", func(t *testing.T) { testRiverTasks(t, pool) }) // here, because a server takes seconds to start
}

// TestAsynqBefore runs the code for asynq with Redis. The task is due at night, so the test enqueues
// what the scheduler has registered.
func TestAsynqBefore(t *testing.T) {
	redis := asynq.RedisClientOpt{Network: "unix", Addr: testdb.Redis(t)}
	scheduler, mux, err := asynqBefore(redis)
	if err != nil {
		t.Fatal(err)
	}
	server := asynq.NewServer(redis, asynq.Config{Queues: map[string]int{"reports": 1}})
	if err := server.Start(mux); err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()
	if err := scheduler.Start(); err != nil {
		t.Fatal(err)
	}
	defer scheduler.Shutdown()
	inspector := asynq.NewInspector(redis)
	defer inspector.Close()
	var entries []*asynq.SchedulerEntry
	for deadline := time.Now().Add(time.Minute); len(entries) == 0; time.Sleep(50 * time.Millisecond) {
		if entries, err = inspector.SchedulerEntries(); err != nil || time.Now().After(deadline) {
			t.Fatalf("no entry: %v", err)
		}
	}
	client := asynq.NewClient(redis)
	defer client.Close()
	reports.Store(0)
	if _, err := client.Enqueue(entries[0].Task, entries[0].Opts...); err != nil {
		t.Fatal(err)
	}
	waitFor(t, &reports, 1)
}

func waitFor(t *testing.T, counter *atomic.Int64, want int64) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); counter.Load() != want; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d runs, want %d", counter.Load(), want)
		}
	}
}
