package operation

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestGroupRatesLeaveNoNames(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		t := r.T
		r.MustHandle(rig.Succeed)
		r.Start()
		for _, job := range []string{"kept", "deleted", "erased-job"} {
			r.MustPut(chronos.Job{ID: job, Concurrency: chronos.Concurrency{RatePerGroup: 1}})
			for _, group := range []string{ada, ada, bob} {
				r.MustTrigger(job, chronos.TriggerRequest{Group: group})
			}
		}
		time.Sleep(time.Second)
		r.Must(r.DeleteWith(r.Ctx, "deleted", chronos.DeleteOptions{}))
		r.Must(r.DeleteWith(r.Ctx, "erased-job", chronos.DeleteOptions{Erase: true}))
		rig.WantSame(t, "records of the job", inBackup(t, r.Scheduler, "erased-job"), nil)
		mustErase(t, r.Ctx, r.Scheduler, ada, 4)
		rig.WantSame(t, "records of Ada", inBackup(t, r.Scheduler, ada), nil)

		ratesOfBob := func() []string {
			return slices.DeleteFunc(inBackup(t, r.Scheduler, bob), func(kind string) bool { return kind != "due" && kind != "places" })
		}
		rig.WantSame(t, "within the period", ratesOfBob(), []string{"due", "places"})
		time.Sleep(time.Minute)
		rig.WantSame(t, "after the period", ratesOfBob(), nil)
	})
}
