package executions

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// benchItems is how many items the benchmarks of this file use. Start them with -benchtime=1x.
var benchItems = flag.Int("items", 100_000, "items of each benchmark")

// itemsIn returns benchItems requests, which are spread over so many groups. With 0 they have none.
func itemsIn(groups int, at time.Time) []chronos.TriggerRequest {
	out := make([]chronos.TriggerRequest, *benchItems)
	for i := range out {
		if out[i].At = at; groups > 0 {
			out[i].Group = fmt.Sprint("customer-", i%groups)
		}
	}
	return out
}

// openForItems opens a directory, with fsync, and puts a job.
func openForItems(b *testing.B, dir string, job chronos.Job) *chronos.Scheduler {
	s, err := chronos.New(chronos.Options{Dir: dir, Logger: rig.Quiet})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = s.Close() })
	job.ID, job.Handler = "job", "h"
	if _, err := s.Put(b.Context(), job); err != nil {
		b.Fatal(err)
	}
	return s
}

// BenchmarkStoreItems compares TriggerAll with PutAll, and what items cost with and without a group each:
// the time to store them, the size of a backup, and the heap after a restart.
func BenchmarkStoreItems(b *testing.B) {
	jobs := make([]chronos.Job, *benchItems)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprint("customer-", i), Handler: "h", Schedule: chronos.Cron("0 3 1 1 *")}
	}
	tomorrow := time.Now().AddDate(0, 0, 1)
	for _, c := range []struct {
		name  string
		items []chronos.TriggerRequest
	}{
		{"PutAll", nil}, {"later", itemsIn(0, tomorrow)}, {"later-grouped", itemsIn(*benchItems, tomorrow)},
		{"now", itemsIn(0, time.Time{})}, {"now-grouped", itemsIn(*benchItems, time.Time{})},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				dir, job := b.TempDir(), chronos.Job{TriggerOverlap: chronos.OverlapAllowAll}
				s, began := openForItems(b, dir, job), time.Now()
				var err error
				if c.items == nil {
					_, err = s.PutAll(b.Context(), jobs)
				} else {
					_, err = s.TriggerAll(b.Context(), "job", c.items)
				}
				b.ReportMetric(time.Since(began).Seconds(), "s-to-store")
				var size byteCount
				if err := errors.Join(err, s.Backup(b.Context(), &size), s.Close()); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(size)/float64(*benchItems), "state-B/item")
				before := liveHeap()
				openForItems(b, dir, job)
				b.ReportMetric((liveHeap()-before)/(1<<20), "heap-MiB")
			}
		})
	}
}

type byteCount int

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkItemsToTheEnd measures items from the call of TriggerAll until the last one has ended.
func BenchmarkItemsToTheEnd(b *testing.B) {
	allowAll, slots := chronos.OverlapAllowAll, chronos.Concurrency{Key: "k", Limit: 256}
	for _, c := range []struct {
		name   string
		groups int
		job    chronos.Job
	}{
		{"no-groups", 0, chronos.Job{TriggerOverlap: allowAll}},
		{"a-group-each", *benchItems, chronos.Job{}},
		{"1000-groups", 1000, chronos.Job{}},
		{"parallel-20", 0, chronos.Job{Parallel: 20}},
		{"20-groups", 20, chronos.Job{}},
		{"parallel-1000", 0, chronos.Job{Parallel: 1000}},
		{"parallel-a-group-each", *benchItems, chronos.Job{Parallel: 1000}},
		{"no-groups-slots", 0, chronos.Job{TriggerOverlap: allowAll, Concurrency: slots}},
		{"2-groups-slots", 2, chronos.Job{TriggerOverlap: allowAll, Concurrency: slots}},
		{"1000-groups-slots", 1000, chronos.Job{Concurrency: slots}},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(*benchItems)/runToTheEnd(b, c.job, itemsIn(c.groups, time.Time{})).Seconds(), "items/s")
			}
		})
	}
}

func runToTheEnd(b *testing.B, job chronos.Job, items []chronos.TriggerRequest) time.Duration {
	s := openForItems(b, b.TempDir(), job)
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	if err := s.Handle("h", rig.Succeed); err != nil {
		b.Fatal(err)
	}
	go s.Run(ctx)
	began := time.Now()
	_, err := s.TriggerAll(ctx, "job", items)
	for ; err == nil; time.Sleep(5 * time.Millisecond) {
		if job, err = s.Get(ctx, "job"); err == nil && job.State.Unfinished+job.State.Buffered == 0 {
			return time.Since(began)
		}
	}
	b.Fatal(err)
	return 0
}

// BenchmarkPausedGroups has a group for each item, and a tenth of them pause themselves. It measures a second item for each
// group, of which those wait, and then the repair.
func BenchmarkPausedGroups(b *testing.B) {
	for b.Loop() {
		s := openForItems(b, b.TempDir(), chronos.Job{PauseGroupOnFailure: true})
		ctx, stop := context.WithCancel(b.Context())
		items, paused := itemsIn(*benchItems, time.Time{}), *benchItems/10
		err := s.Handle("h", func(_ context.Context, x chronos.Execution) error {
			if x.Attempt == 1 && x.Note == "first" && strings.HasSuffix(x.Group, "0") {
				return rig.ErrBoom
			}
			return nil
		})
		go s.Run(ctx)
		measure := func(unit string, count, left int, call func() error) {
			began := time.Now()
			for err = errors.Join(err, call()); err == nil; time.Sleep(5 * time.Millisecond) {
				var job chronos.Job
				if job, err = s.Get(ctx, "job"); err == nil && job.State.Unfinished == 0 && job.State.Buffered == left {
					b.ReportMetric(float64(count)/time.Since(began).Seconds(), unit)
					return
				}
			}
			b.Fatal(err)
		}
		triggerAll := func(note string) func() error {
			return func() error {
				for i := range items {
					items[i].Note = note
				}
				_, err := s.TriggerAll(ctx, "job", items)
				return err
			}
		}
		measure("first/s", len(items), 0, triggerAll("first"))
		measure("second/s", len(items), paused, triggerAll("second"))
		measure("repaired-groups/s", paused, 0, func() error {
			_, err := s.RedriveAll(ctx, chronos.Query{Stage: chronos.StageFailed})
			return err
		})
		stop()
	}
}

// BenchmarkDropTriggers measures the deletion of a job with triggers that wait for their time.
func BenchmarkDropTriggers(b *testing.B) {
	for _, order := range []string{"ascending", "shuffled"} {
		b.Run(order, func(b *testing.B) {
			for b.Loop() {
				items, tomorrow := itemsIn(0, time.Time{}), time.Now().AddDate(0, 0, 1)
				for i := range items {
					items[i].At = tomorrow.Add(time.Duration(i) * time.Second)
				}
				if order == "shuffled" {
					rand.New(rand.NewPCG(1, 1)).Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
				}
				s := openForItems(b, b.TempDir(), chronos.Job{})
				_, err := s.TriggerAll(b.Context(), "job", items)
				began := time.Now()
				if err := errors.Join(err, s.DeleteWith(b.Context(), "job", chronos.DeleteOptions{DropTriggers: true})); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(time.Since(began).Microseconds())/float64(len(items)), "µs/trigger")
			}
		})
	}
}
