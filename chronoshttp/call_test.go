package chronoshttp

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// allocations returns how often a GET allocates, which grows with the records that it decodes.
func (r *rig) allocations(path string) float64 {
	return testing.AllocsPerRun(5, func() { r.h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", base+path, nil)) })
}

// change gives a job n more versions and executions.
func (r *rig) change(job string, n int) {
	for range n {
		r.put(chronos.Job{ID: job, Description: time.Now().String()})
		r.book(job, chronos.TriggerRequest{})
		r.pass(time.Millisecond)
	}
}

func TestShortPageReadsLittle(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.change("job", 3)
		before := map[string]float64{}
		for _, path := range []string{"/executions?limit=1", "/executions?limit=1&job=job", "/changes?limit=1", "/changes?limit=1&job=job"} {
			before[path] = r.allocations(path)
		}
		r.change("job", 100)
		for path, few := range before {
			if many := r.allocations(path); many > 2*few {
				t.Errorf("%s allocates %v times with 3 records, and %v times with 103", path, few, many)
			}
		}
	})
}

func TestPageIsFullBehindHiddenJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, job := range []string{"billing/a", "hr/a", "billing/b", "hr/b", "billing/c", "billing/d", "hr/c"} {
			r.change(job, 1)
		}
		own := r.as(allowing(func(a Access) bool { return a.Job == "" || ofBilling(a) }))
		for _, list := range []string{"/executions", "/changes"} {
			for limit, want := range map[int]string{1: "[d] [c] [b] [a]", 2: "[d c] [b a]", 3: "[d c b] [a]", 4: "[d c b a]", 7: "[d c b a]"} {
				var pages []string
				for cursor := ""; len(pages) == 0 || cursor != "" && len(pages) < 9; {
					page := decode[struct {
						Items      []struct{ Job string }
						NextCursor string `json:"next_cursor"`
					}](own.get(fmt.Sprintf("%s%s?limit=%d&cursor=%s", base, list, limit, cursor)))
					pages, cursor = append(pages, strings.NewReplacer("{billing/", "", "}", "").Replace(fmt.Sprint(page.Items))), page.NextCursor
				}
				equal(t, fmt.Sprint(list, " by ", limit), strings.Join(pages, " "), want)
			}
		}
	})
}

func TestStatusAndPutCopyNoDefinedJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.stop()
		const jobs = 500
		for i := range jobs {
			r.s.Func(fmt.Sprint("job-", i), chronos.Schedule{}, func(context.Context) error { return nil })
		}
		r.put(chronos.Job{ID: "job"})
		for _, c := range [][3]string{{"GET", "/cluster"}, {"PUT", "/jobs/job", `{"definition": {"handler": "ok"}}`}} {
			req, w := httptest.NewRequest(c[0], base+c[1], strings.NewReader(c[2])), httptest.NewRecorder()
			req.Header.Set("Content-Type", "application/json")
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r.h.ServeHTTP(w, req)
			runtime.ReadMemStats(&after)
			if each := (after.TotalAlloc - before.TotalAlloc) / jobs; w.Code != http.StatusOK || each >= uint64(reflect.TypeFor[chronos.Job]().Size()) {
				t.Errorf("%s answers %d, and allocates %d bytes for each defined job", c[1], w.Code, each)
			}
		}
	})
}

func TestFiltersCompleteNothingThatTheyReject(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const count = 200
		for i := range count {
			r.change(fmt.Sprint("job-", i), 1)
		}
		for path, like := range map[string]string{"/jobs?handler=none": "/jobs?q=none", "/executions?node=none": "/executions?replaced=true"} {
			if got, want := r.allocations(path), r.allocations(like); got > want+count/2 {
				t.Errorf("%s allocates %v times, and %s %v times", path, got, like, want)
			}
		}
	})
}
