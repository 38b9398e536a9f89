package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// costRig is a scheduler on disk and on the real clock, with its handler.
type costRig struct {
	b     *testing.B
	s     *chronos.Scheduler
	h     *Handler
	calls atomic.Int64
}

func (r *costRig) must(err error) {
	r.b.Helper()
	if err != nil {
		r.b.Fatal(err)
	}
}

// BenchmarkQueryCost fills a new directory with 100,000 jobs and a million records, and prints what questions cost
// then; with -short, a tenth of that. It runs once: go test -run NONE -bench QueryCost -benchtime 1x -timeout 30m
func BenchmarkQueryCost(b *testing.B) {
	jobs := 100_000
	if testing.Short() {
		jobs /= 10
	}
	r := &costRig{b: b}
	var err error
	r.s, err = chronos.New(chronos.Options{Dir: b.TempDir(), Logger: quiet})
	r.must(err)
	defer r.s.Close()
	r.h, err = New(Config{Scheduler: r.s, Authorize: anybody, Logger: quiet})
	r.must(err)
	all := r.putJobs(jobs)
	failures := chronos.Query{Status: []chronos.Status{chronos.StatusFailed, chronos.StatusTimedOut, chronos.StatusLost}, Limit: 50}
	r.measure("failures in a new directory's first minute", func() { r.list(failures) })

	r.fill(all)
	var last string
	r.measure("the newest 50 executions of all jobs", func() { last = r.list(chronos.Query{Limit: 50}) })
	r.measure("each further page", func() { last = r.list(chronos.Query{Limit: 50, After: last}) })
	r.measure("what is running or pending", func() { r.list(chronos.Query{Status: []chronos.Status{chronos.StatusRunning, chronos.StatusPending}}) })
	r.measure("the dashboard's list of jobs", func() { r.get("/jobs:summary?limit=100", "/jobs?failing=false&limit=100", "/cluster") })
	r.measure("the dashboard's first page", func() {
		r.get("/findings", "/cluster", "/kinds", "/activity", "/changes:notable?fold=true", "/groups?limit=10", "/groups?limit=10&oldest=true", "/jobs:scheduled?limit=12")
	})
	hour := time.Now().UTC().Add(time.Minute)
	r.measure("the timeline of an empty hour", func() { r.get("/executions?limit=1000&from=" + hour.Format(time.RFC3339)) })
	failures.EndedFrom = time.Now().Add(-24 * time.Hour)
	r.measure("failures of the last 24 hours", func() { r.list(failures) })
	r.measure("the paused jobs", func() { r.get("/jobs?paused=true") })
	r.measure("the newest triggers, of which there are few", func() { r.list(chronos.Query{Origin: chronos.OriginTrigger, Limit: 50}) })
	r.measure("executions by a label that one job has", func() { r.get("/executions?limit=50&labels=n%3D7") })
	r.measure("the dashboard's search (no index)", func() { r.get("/jobs:summary?q=0007") })
}

func (r *costRig) putJobs(n int) (all []chronos.Job) {
	r.must(r.s.Handle("h", func(_ context.Context, x chronos.Execution) error {
		defer r.calls.Add(1)
		if x.Job[len(x.Job)-3:] == "999" {
			return errors.New("boom")
		}
		return nil
	}))
	halfADayAway := chronos.Cron(fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24))
	for i := range n {
		all = append(all, chronos.Job{ID: fmt.Sprintf("customer/%07d", i), Handler: "h", Schedule: halfADayAway, Labels: map[string]string{"n": fmt.Sprint(i)}})
	}
	_, err := r.s.PutAll(r.b.Context(), all)
	r.must(err)
	return all
}

// fill runs each job for the last ten days, and leaves a few triggers waiting.
func (r *costRig) fill(all []chronos.Job) {
	ctx := r.b.Context()
	go func() { _ = r.s.Run(ctx) }()
	const callers, days = 64, 10
	done, now := make(chan error, callers), time.Now()
	for first := range callers {
		go func() {
			var err error
			for i := first; i < len(all) && err == nil; i += callers {
				_, err = r.s.Backfill(ctx, all[i].ID, chronos.BackfillRequest{From: now.AddDate(0, 0, -days), To: now, Overlap: chronos.OverlapAllowAll})
			}
			done <- err
		}()
	}
	for range callers {
		r.must(<-done)
	}
	for r.calls.Load() < int64(days*len(all)) {
		time.Sleep(100 * time.Millisecond)
	}
	for _, job := range all[:20] {
		_, err := r.s.Trigger(ctx, job.ID, chronos.TriggerRequest{At: now.Add(time.Hour)})
		r.must(err)
	}
	time.Sleep(5 * time.Second) // the store writes what it has in memory
}

// measure prints the time of a first call, and the mean time and memory of further ones.
func (r *costRig) measure(name string, ask func()) {
	const repeats = 4
	start := time.Now()
	ask()
	first := time.Since(start)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start = time.Now()
	for range repeats {
		ask()
	}
	further := time.Since(start) / repeats
	runtime.ReadMemStats(&after)
	fmt.Printf("%-46s %8.1f ms at first, then %8.1f ms and %7.2f MB\n", name, first.Seconds()*1e3, further.Seconds()*1e3, float64(after.TotalAlloc-before.TotalAlloc)/repeats/1e6)
}

// list reads the executions of a query, and returns the ID of the last.
func (r *costRig) list(q chronos.Query) (last string) {
	for x, err := range r.s.Executions(r.b.Context(), q) {
		r.must(err)
		last = x.ID
	}
	return last
}

func (r *costRig) get(paths ...string) {
	for _, path := range paths {
		w := httptest.NewRecorder()
		r.h.ServeHTTP(w, httptest.NewRequestWithContext(r.b.Context(), http.MethodGet, base+path, nil))
		if w.Code != http.StatusOK {
			r.b.Fatalf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
