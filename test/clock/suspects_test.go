package clock

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestSuspectsOutlastAFastClock(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Parallel: 5, Retry: chronos.Retry{MaxLost: 2}})
		r.Start()
		for range 5 {
			r.MustTrigger("job", chronos.TriggerRequest{})
		}
		time.Sleep(time.Second)
		after := r.Crash()
		defer after.Stop()
		after.MustHandle(rig.Busy(time.Minute))
		after.Start()
		time.Sleep(5 * time.Second)
		r.Set(30 * 24 * time.Hour)
		time.Sleep(20 * time.Second)
		r.Set(0)
		time.Sleep(10 * time.Minute)
		if n, err := after.CountExecutions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusSucceeded}}); n != 5 {
			t.Errorf("%d of 5 items have succeeded: %v", n, err)
		}
	})
}
