package jobs

import (
	"fmt"
	"iter"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Large payloads end batches and pages early. No job is left out, and none comes twice.
func TestBulkCallsReachAllLargeJobs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var ids []string
		var jobs []chronos.Job
		labels := map[string]string{"size": "large"}
		for i := range 10 {
			ids = append(ids, fmt.Sprint(i))
			jobs = append(jobs, chronos.Job{ID: ids[i], Handler: "h", Labels: labels, Payload: make([]byte, 256<<10)})
		}
		for _, want := range []int{len(jobs), 1} {
			jobs[len(jobs)-1].Priority++
			if n, err := r.PutAll(r.Ctx, jobs); err != nil || n != want {
				t.Errorf("PutAll has changed %d jobs, want %d: %v", n, want, err)
			}
		}
		if n, err := r.PauseAll(r.Ctx, labels, ""); err != nil || n != len(jobs) {
			t.Errorf("PauseAll has changed %d jobs: %v", n, err)
		}
		for name, list := range map[string]iter.Seq2[chronos.Job, error]{
			"Jobs": r.Jobs(r.Ctx, nil), "JobsWith": r.JobsWith(r.Ctx, chronos.JobPaused, ""), "JobsOfKind": r.JobsOfKind(r.Ctx, "h", ""),
		} {
			var got []string
			for job, err := range list {
				r.Must(err)
				got = append(got, job.ID)
			}
			rig.WantSame(t, name, got, ids)
		}
	})
}
