package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Items that wait for Parallel get all that their key frees, before those of a job with a lower priority.
func TestPriorityWithParallel(t *testing.T) {
	for name, tc := range map[string]struct {
		parallel int
		key      chronos.Concurrency
	}{
		"one slot":    {1, chronos.Concurrency{Key: "db"}},
		"three slots": {3, chronos.Concurrency{Key: "db", Limit: 3}},
		"rate":        {9, chronos.Concurrency{Key: "db", Rate: 3, Per: 5 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				const items = 9
				r.MustHandle(rig.Busy(time.Second))
				r.MustPut(chronos.Job{ID: "urgent", Parallel: tc.parallel, Concurrency: tc.key})
				r.MustPut(chronos.Job{ID: "bulk", Parallel: 5, Concurrency: tc.key, Priority: -10})
				r.Start()
				for _, job := range []string{"urgent", "bulk"} {
					_, err := r.TriggerAll(r.Ctx, job, make([]chronos.TriggerRequest, items))
					r.Must(err)
				}
				r.AdvanceTo("00:01:00")
				if n := len(r.Calls()); n != 2*items {
					r.T.Fatalf("%d items have run, want %d", n, 2*items)
				}
				for i, x := range r.Calls()[:items] {
					if x.Job != "urgent" {
						t.Errorf("start %d goes to %s", i+1, x.Job)
					}
				}
			})
		})
	}
}
