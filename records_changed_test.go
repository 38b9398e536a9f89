package chronos

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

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
