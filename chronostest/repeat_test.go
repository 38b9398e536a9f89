package chronostest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// busyMinutes runs jobs that compete for capacity and share a flaky service. It returns all calls of the handler,
// and then all records.
func busyMinutes(t *testing.T) (story []string) {
	must := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	var mu sync.Mutex
	flaky := func(_ context.Context, x chronos.Execution) error {
		mu.Lock()
		story = append(story, fmt.Sprint(time.Now(), x.ID, x.Attempt))
		call := len(story)
		mu.Unlock()
		time.Sleep(time.Duration(call%2) * time.Minute)
		if call%3 == 0 {
			return errors.New("unavailable")
		}
		return nil
	}
	jobs := []chronos.Job{
		{ID: "mail", Parallel: 4},
		{ID: "rated", Parallel: 4, Concurrency: chronos.Concurrency{Key: "api", Rate: 3}},
		{ID: "single"},
		{ID: "follower", Follow: chronos.Follow{Job: "mail"}},
		{ID: "a", Schedule: chronos.Cron("* * * * *"), RunAtStart: true},
		{ID: "b", Schedule: chronos.Cron("* * * * *"), RunAtStart: true},
		{ID: "c", Schedule: chronos.Every(time.Minute).Jitter(20 * time.Second)},
	}
	k := chronostest.New(t, chronostest.Options{
		OnDisk: true,
		Adjust: func(_ string, o *chronos.Options) {
			o.Concurrency = 8
			o.DrainTimeout = time.Hour
			o.StuckAfter = time.Hour
		},
		Declare: func(s *chronos.Scheduler) error {
			for _, job := range jobs {
				job.Handler = "flaky"
				job.Retry.MaxAttempts = 3
				must(s.Put(t.Context(), job))
			}
			return s.Handle("flaky", flaky)
		},
	})
	for i := range 6 {
		must(k.Scheduler().Schedule(t.Context(), "mail", fmt.Sprint("customer/", i), chronos.Every(3*time.Minute).Jitter(time.Duration(i/4)*time.Minute), nil))
	}
	for _, end := range []func(string){k.Kill, k.Stop} {
		must(k.Scheduler().Put(t.Context(), chronos.Job{ID: fmt.Sprint("once-", time.Now().Unix()), Handler: "flaky", Schedule: chronos.At(time.Now())}))
		for i := range 24 {
			must(k.Scheduler().Trigger(t.Context(), jobs[i%3].ID, chronos.TriggerRequest{}))
		}
		k.Advance(90 * time.Second)
		end("node-1")
		k.Advance(2 * time.Minute)
		k.Restart("node-1")
	}
	must(k.Scheduler().Backfill(t.Context(), "a", chronos.BackfillRequest{From: time.Now().Add(-2 * time.Minute), To: time.Now()}))
	k.Advance(5 * time.Minute)
	for _, job := range k.Jobs() {
		for _, x := range k.Executions(job.ID) {
			record, err := json.Marshal(x)
			must(record, err)
			story = append(story, string(record))
		}
	}
	return story
}

func TestEachRunGivesTheSameResult(t *testing.T) {
	run := func() (story []string) {
		synctest.Test(t, func(t *testing.T) { story = busyMinutes(t) })
		return story
	}
	want := run()
	for range testlong.Size(2, 30) {
		got := run()
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				t.Fatalf("line %d is\n%s\nand was\n%s", i, got[i], want[i])
			}
		}
		if len(got) != len(want) {
			t.Fatalf("there are %d lines, and there were %d", len(got), len(want))
		}
	}
}
