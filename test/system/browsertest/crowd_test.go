package browsertest

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

var crowdJobs = flag.Int("jobs", 100_000, "how many jobs TestCrowd has, with ten records each; a multiple of 1,000")

// TestCrowd opens the pages with many jobs and records on disk, of which a hundredth has failed, and repairs these.
// It logs how long each page takes.
func TestCrowd(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	var repaired atomic.Bool
	var calls atomic.Int64
	s := newSingle(t, chronos.Options{Dir: t.TempDir()}, map[string]chronos.Handler{"h": func(_ context.Context, x chronos.Execution) error {
		defer calls.Add(1)
		if strings.HasSuffix(x.Job, "99") && !repaired.Load() {
			return fmt.Errorf("%s: connection refused", x.Job)
		}
		return nil
	}})
	began := time.Now()
	fillCrowd(s, &calls)
	t.Logf("%d jobs and %d records took %v", *crowdJobs, calls.Load(), time.Since(began).Round(time.Second))

	b := newBrowser(t)
	b.look(1280, 900, "light")
	b.open(s.base, "cluster")
	failures := withComma(*crowdJobs / 10)
	for _, page := range [][2]string{
		{"", "connection refused"}, {"kinds/h", "connection refused"}, {"jobs?kind=h", "100 of "}, {"jobs", "Failing " + withComma(*crowdJobs/100)}, {"jobs/customer%2F0000099", "10 unrepaired failures"}, {"executions", "At least"},
		{"executions?job=customer%2F0000007", "10 executions"}, {"executions?group=none", "0 executions"}, {"executions?stage=failed&ended=24h", failures + " failed executions"},
	} {
		began = time.Now()
		b.visit(page[0])
		b.has("main", page[1])
		t.Logf("%-40s %v", page[0], time.Since(began).Round(time.Millisecond))
	}
	b.keep("crowd-light")
	repaired.Store(true)
	b.click("#all")
	b.has("dialog", "Run "+failures+" failed executions again?")
	began = time.Now()
	b.confirm()
	b.has("#bulk", "Started again: "+failures+" of "+failures)
	s.reaches(0, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning, chronos.StatusFailed}})
	t.Logf("the repair took %v", time.Since(began).Round(time.Millisecond))
	b.quiet()
}

// fillCrowd puts daily jobs, and runs each for the last ten days.
func fillCrowd(s *single, calls *atomic.Int64) {
	now := time.Now()
	daily := chronos.Cron(fmt.Sprintf("0 %d * * *", (now.UTC().Hour()+12)%24))
	jobs := make([]chronos.Job, *crowdJobs)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprintf("customer/%07d", i), Handler: "h", Schedule: daily}
	}
	s.put(jobs...)
	const callers = 64
	var wg sync.WaitGroup
	for first := range callers {
		wg.Go(func() {
			for i := first; i < len(jobs); i += callers {
				if _, err := s.Backfill(s.t.Context(), jobs[i].ID, chronos.BackfillRequest{From: now.AddDate(0, 0, -10), To: now, Overlap: chronos.OverlapAllowAll}); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	for !s.t.Failed() && calls.Load() < int64(10*len(jobs)) {
		time.Sleep(100 * time.Millisecond)
	}
	s.reaches(0, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}})
}

// withComma writes a number below a million as the pages do.
func withComma(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%d,%03d", n/1000, n%1000)
}
