package executions

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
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
