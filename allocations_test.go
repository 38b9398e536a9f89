//go:build !race

package chronos

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Allocating and collecting memory is about a quarter of what an execution costs. A feature that needs a higher limit
// here makes every user's work dearer. The limits are for a build without inlining, which allocates a little more. The
// race detector empties pools at random, so it excludes this file.
func TestAllocationsPerExecution(t *testing.T) {
	stockGoroutines(3 * countedExecutions)
	for name, c := range map[string]struct {
		prepare func(*testing.T, *Scheduler)
		most    float64
	}{
		"a scheduled run":  {putDueJobs, 103},
		"a customer's run": {scheduleDueCustomers, 173},
		"a trigger":        {startTriggerCallers, 108},
	} {
		t.Run(name, func(t *testing.T) {
			// The runtime preempts goroutines by the real clock. On a busy machine, that splits batches, and so raises a count.
			lowest := math.Inf(1)
			for try := 0; try < 3 && lowest > c.most; try++ {
				lowest = min(lowest, allocationsPerExecution(t, c.prepare))
			}
			t.Logf("%.1f allocations for each execution", lowest)
			if lowest > c.most {
				t.Errorf("want at most %.0f", c.most)
			}
		})
	}
}

func allocationsPerExecution(t *testing.T, prepare func(*testing.T, *Scheduler)) (each float64) {
	// Parallel goroutines would vary the size of log entries, and a collection would empty the pools.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	runtime.GC() // a pool keeps what earlier tests have left for one collection
	synctest.Test(t, func(t *testing.T) { each = countAllocations(t, prepare) / countedExecutions })
	return each
}

// stockGoroutines lets count goroutines exist at once. The runtime allocates a goroutine only if it has none that has ended,
// so the count would depend on which tests have run before.
func stockGoroutines(count int) {
	var all sync.WaitGroup
	end := make(chan struct{})
	for range count {
		all.Go(func() { <-end })
	}
	close(end)
	all.Wait()
}

// So many executions begin so long after their preparation, which is at midnight.
const (
	countedExecutions = 2_000
	countedAfter      = 33 * time.Second
	countedSchedule   = "33 0 0 * * *"
)

// countAllocations counts the allocations of the whole process, from before the executions exist until they have ended.
func countAllocations(t *testing.T, prepare func(*testing.T, *Scheduler)) float64 {
	time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // the planner distrusts the year 2000
	s, err := New(Options{
		InMemory: true, Retention: Retention{Count: -1}, Logger: slog.New(slog.DiscardHandler),
		// An item reserves memory until its payload is read. With a limit, the order of goroutines would decide how many wait.
		PayloadMemory: min(1<<40, math.MaxInt),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var ran atomic.Int64
	err = s.Handle("h", func(context.Context, Execution) error {
		time.Sleep(100 * time.Millisecond) // so that the results share log entries
		ran.Add(1)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	prepare(t, s)
	go s.Run(t.Context()) // Close ends it
	time.Sleep(countedAfter - 1500*time.Millisecond)
	before := allocationsAfterFlush(t, s)
	time.Sleep(2 * time.Second)
	after := allocationsAfterFlush(t, s)
	if ran.Load() != countedExecutions {
		t.Fatalf("%d executions have run, want %d", ran.Load(), countedExecutions)
	}
	return float64(after - before)
}

// allocationsAfterFlush flushes first, so that the count does not depend on when the store does so by itself.
func allocationsAfterFlush(t *testing.T, s *Scheduler) uint64 {
	if err := s.node.Store().Flush(); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}

func putDueJobs(t *testing.T, s *Scheduler) {
	jobs := make([]Job, countedExecutions)
	for i := range jobs {
		jobs[i] = Job{ID: fmt.Sprintf("customer/%04d", i), Handler: "h", Schedule: Cron(countedSchedule)}
	}
	if _, err := s.PutAll(t.Context(), jobs); err != nil {
		t.Fatal(err)
	}
}

func scheduleDueCustomers(t *testing.T, s *Scheduler) {
	if _, err := s.PutAll(t.Context(), []Job{{ID: "digest", Handler: "h"}}); err != nil {
		t.Fatal(err)
	}
	customers := make([]GroupSchedule[[]byte], countedExecutions)
	for i := range customers {
		customers[i].Group = fmt.Sprintf("customer/%04d", i)
		customers[i].Schedule = Cron(countedSchedule)
	}
	if _, err := s.ScheduleAll(t.Context(), "digest", customers); err != nil {
		t.Fatal(err)
	}
}

func startTriggerCallers(t *testing.T, s *Scheduler) {
	if _, err := s.PutAll(t.Context(), []Job{{ID: "mail", Handler: "h", Overlap: OverlapAllowAll}}); err != nil {
		t.Fatal(err)
	}
	var callers sync.WaitGroup
	t.Cleanup(callers.Wait)
	for range countedExecutions {
		callers.Go(func() {
			time.Sleep(countedAfter)
			if _, err := s.Trigger(t.Context(), "mail", TriggerRequest{}); err != nil {
				t.Error(err)
			}
		})
	}
}
