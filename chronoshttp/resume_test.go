package chronoshttp

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// "chronos resume --all" sends this request for each job.
func TestResumeThatSkippedNothingSearchesOnce(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.change("short", 1)
		r.change("long", 100)
		resume := func(job string) float64 {
			return testing.AllocsPerRun(5, func() {
				w := httptest.NewRecorder()
				r.h.ServeHTTP(w, httptest.NewRequest("POST", base+"/jobs/"+job+":pause", nil))
				equal(t, "status of the pause", w.Code, http.StatusOK)
				r.h.ServeHTTP(w, httptest.NewRequest("POST", base+"/jobs/"+job+":resume", nil))
			})
		}
		search := r.allocations("/executions?status=skipped&job=long") - r.allocations("/executions?status=skipped&job=short")
		answer := r.allocations("/jobs/long") - r.allocations("/jobs/short")
		if searches := (resume("long") - resume("short") - 2*answer) / search; searches > 1.5 {
			t.Errorf("the history costs a resume as much as %.1f searches", searches)
		}
		j, err := r.s.Get(t.Context(), "long")
		if err != nil || j.State.Paused {
			t.Errorf("the job is not resumed: %v", err)
		}
	})
}
