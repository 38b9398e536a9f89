package chronoshttp

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// widestRequests has, for routes whose work depends on their parameters, the requests that reach the most jobs: a query,
// or a body. Any other route is called once, with the first of its aimedBodies.
var widestRequests = map[string][]string{
	"listJobs":          {"", "?failing=true", "?unfinished=true", "?q=customer", "?q=none", "?labels=none", "?paused=false&handler=none", "?fold=20", "?kind=digest&handler=none"},
	"summarizeJobs":     {"", "?q=customer", "?labels=tier"},
	"listExecutions":    {"", "?node=none", "?error=none", "?labels=tier%3D0&node=none", "?kind=digest&node=none"},
	"countExecutions":   {"?up_to=10000000", "?up_to=10000000&labels=tier%3D0"},
	"listErrorGroups":   {"?up_to=10000000"},
	"cancelExecutions":  {"?stage=waiting"},
	"redriveExecutions": {"?stage=failed"},
	"retryExecutions":   {"?stage=waiting"},
	"listHolds":         {""},
	"listGroups":        {"", "?oldest=true", "?kind=digest"},
	"search":            {"?q=7", "?q=none"},
	"simulate":          {`{}`, `{"sample": 10000000, "triggers": true}`},
}

// No route needs more memory for several times as many jobs, which all have failed, and all have an item that waits. The
// quick size notices a route that keeps each job or execution, and the long size also a route that keeps only their IDs.
func TestMemoryDoesNotGrowWithJobs(t *testing.T) {
	const slack = 400 << 10 // for each further job, 455 bytes with the quick size, and 38 with the long size
	few := testlong.Size(300, 1200)
	many := testlong.Size(1200, 12_000)
	small := peaksOfRoutes(t, few)
	large := peaksOfRoutes(t, many)
	for request, peak := range large {
		if peak > small[request]+max(slack, small[request]/2) { // the buffers of a backup are more or less full
			t.Errorf("%s takes %d KiB with %d jobs, and %d KiB with %d", request, small[request]>>10, few, peak>>10, many)
		}
	}
}

// peaksOfRoutes returns the most memory that each request has held at once.
func peaksOfRoutes(t *testing.T, jobs int) map[string]int {
	peaks := map[string]int{}
	bubble(t, Config{Authorize: anybody, AllowBackup: true, AllowPayloads: true, AllowErase: true}, func(t *testing.T, r *rig) {
		r.h.limits = limits{simulated: 40, grouped: 200, failures: 200, selected: 200, searched: 200, keys: 200}
		execution := r.putCustomers(jobs)
		readsFirst := slices.Clone(routes)
		slices.SortStableFunc(readsFirst, func(a, b route) int { return cmp.Compare(rank(a), rank(b)) })
		for _, rt := range readsFirst {
			id := "customer/0"
			if strings.HasPrefix(rt.path, base+"/executions/") {
				id = execution
			}
			variants := widestRequests[rt.name]
			if bodies := aimedBodies[rt.name]; variants == nil {
				variants = append(slices.Clone(bodies), "")[:1]
			}
			for _, variant := range variants {
				path, body := strings.NewReplacer("{id}", id).Replace(rt.path), strings.TrimPrefix(variant, "!")
				if strings.HasPrefix(variant, "?") {
					path, body = path+variant, ""
				}
				peaks[rt.name+" "+variant] = r.peakOf(rt.method, path, body)
			}
		}
	})
	return peaks
}

// rank puts the routes last that remove what others need.
func rank(rt route) int {
	return slices.Index([]Action{ActionDelete, ActionErase}, rt.action) - 2*(slices.Index([]Action{ActionRead}, rt.action)+1)
}

// putCustomers puts jobs that follow one execution, which it returns. Each has failed with an error of its own, and has
// a group with a reminder.
func (r *rig) putCustomers(n int) (parent string) {
	ctx := r.t.Context()
	r.handle("digest", func(_ context.Context, x chronos.Execution) error {
		return fmt.Errorf("tenant %s is over quota", strings.Map(func(c rune) rune { return 'a' + c%26 }, x.Job))
	})
	jobs := []chronos.Job{{ID: "parent", Handler: "ok"}}
	for i := range n {
		jobs = append(jobs, chronos.Job{
			ID: fmt.Sprint("customer/", i), Handler: "digest", Schedule: chronos.Cron("0 9 * * *"), Follow: chronos.Follow{Job: "parent"},
			Labels: map[string]string{"tier": fmt.Sprint(i % 2)},
		})
	}
	_, err := r.s.PutAll(ctx, jobs)
	equal(r.t, "error", err, nil)
	x, err := r.s.Trigger(ctx, "parent", chronos.TriggerRequest{})
	equal(r.t, "error", err, nil)
	var callers sync.WaitGroup
	for some := range slices.Chunk(jobs[1:], 20) {
		callers.Go(func() {
			for _, j := range some {
				_, err := r.s.Trigger(ctx, j.ID, chronos.TriggerRequest{Group: "of-" + j.ID, At: epoch.Add(5 * time.Hour)})
				equal(r.t, "error", err, nil)
			}
		})
	}
	callers.Wait()
	r.pass(5 * time.Minute)
	failed, _ := r.s.CountExecutions(ctx, chronos.Query{Stage: chronos.StageFailed})
	equal(r.t, "failures", failed, n)
	return x.ID
}

// peakOf makes a request, and returns by how many bytes the live heap has grown at most meanwhile.
func (r *rig) peakOf(method, path, body string) int {
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Second) // ends a stream
	defer cancel()
	g := &gauge{Context: ctx, ResponseRecorder: httptest.ResponseRecorder{}}
	req := httptest.NewRequestWithContext(g, method, path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	runtime.GC() // it takes two rounds to empty the pools
	before := liveHeap()
	g.peak = before
	r.h.ServeHTTP(g, req)
	if g.Code >= http.StatusInternalServerError {
		r.t.Errorf("%s %s: %d", method, path, g.Code)
	}
	r.pass(0)
	return g.peak - before
}

// A gauge is the context and the writer of a request. It measures the heap when a list asks whether to go on, which each
// does between two pages, and when the answer is written. So it needs no luck with timing.
type gauge struct {
	context.Context //nolint:containedctx // it is one
	httptest.ResponseRecorder

	mu                sync.Mutex
	peak              int
	first, measuredAt int // bytes that the program had allocated
}

func (g *gauge) Err() error { g.measure(); return g.Context.Err() }

func (g *gauge) Write(p []byte) (int, error) {
	g.measure()
	return g.ResponseRecorder.Write(p) // which has no Body, and keeps nothing
}

// measure collects the garbage whenever the request has allocated a quarter more.
func (g *gauge) measure() {
	g.mu.Lock()
	defer g.mu.Unlock()
	allocated := readMetric("/gc/heap/allocs:bytes")
	if g.first == 0 {
		g.first, g.measuredAt = allocated, allocated
	}
	if allocated-g.measuredAt > max(128<<10, (allocated-g.first)/4) {
		g.peak, g.measuredAt = max(g.peak, liveHeap()), allocated
	}
}

func liveHeap() int {
	runtime.GC()
	return readMetric("/gc/heap/live:bytes")
}

func readMetric(name string) int {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
