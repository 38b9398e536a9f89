package jobs

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// allocations counts what a call allocates, in all goroutines: validation, encoding, the
// log and the state machine.
func allocations(call func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	call()
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs - before.Mallocs)
}

// Declare costs no more than PutAll: for new jobs, for changed and for unchanged ones.
func TestDeclareCostsNoMoreThanPutAll(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	const n = 4_000
	list := func(name string) []chronos.Job {
		jobs := make([]chronos.Job, n)
		for i := range jobs {
			jobs[i] = hourly(fmt.Sprintf("job-%05d", i))
			if name != "new" {
				jobs[i].Description = "another one"
			}
		}
		return jobs
	}
	cases := []string{"new", "changed", "unchanged"} // the second reads the records that the first has written
	declared, put := map[string]float64{}, map[string]float64{}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, name := range cases {
			jobs := list(name)
			declared[name] = allocations(func() { declare(r, "app", jobs...) })
		}
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, name := range cases {
			jobs := list(name)
			for i := range jobs {
				jobs[i].Labels = map[string]string{chronos.OwnerLabel: "app"} // the same is stored
			}
			put[name] = allocations(func() {
				if _, err := r.PutAll(r.Ctx, jobs); err != nil {
					t.Fatal(err)
				}
			})
		}
	})
	for _, name := range cases {
		t.Logf("%s: %.0f allocations a job, PutAll %.0f", name, declared[name]/n, put[name]/n)
		if declared[name] > 1.1*put[name] {
			t.Errorf("%s: Declare allocates %.2f times as much as PutAll", name, declared[name]/put[name])
		}
	}
}
