package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A job is renamed with its handler. What is left of the old one waits without the slot that both share.
func TestWhatNoNodeCanRunHoldsNoSlot(t *testing.T) {
	for name, leave := range map[string]func(r *rig.Node){
		"a reminder": func(r *rig.Node) { r.MustTrigger("old", chronos.TriggerRequest{At: rig.At("00:01:30")}) },
		"a retry": func(r *rig.Node) {
			r.MustHandleAs("old", rig.Fail)
			r.Start()
			r.MustTrigger("old", chronos.TriggerRequest{})
		},
		"a backlog": func(r *rig.Node) {
			for range 3 {
				r.MustTrigger("old", chronos.TriggerRequest{Overlap: chronos.OverlapAllowAll})
			}
		},
		"groups": func(r *rig.Node) {
			for _, group := range []string{"a", "a", "b"} {
				r.MustTrigger("old", chronos.TriggerRequest{Group: group})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				key := chronos.Concurrency{Key: "mail", Limit: 1, Rate: 100}
				retry := chronos.Retry{MaxAttempts: 2, Initial: 20 * time.Minute, Max: 20 * time.Minute, NoJitter: true}
				r.MustPut(chronos.Job{ID: "old", Handler: "old", Concurrency: key, Retry: retry})
				leave(r)
				r.AdvanceTo("00:00:10")
				r.StopFor(time.Second)
				r.ForgetCalls()
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *"), Concurrency: key})
				r.Start()
				r.AdvanceTo("00:03:10")
				r.WantStarts("00:01:00 00:02:00 00:03:00")

				r.Must(r.Delete(r.Ctx, "job"))
				r.ForgetCalls()
				r.MustHandleAs("old", rig.Busy(time.Minute)) // a release brings the handler back
				r.AdvanceTo("00:30:00")
				for _, x := range r.Ledger("old") {
					if x.Status != chronos.StatusSucceeded {
						t.Error(rig.RecordText(x))
					}
				}
				for i, starts := 1, r.CallTimes(); i < len(starts); i++ {
					if starts[i].Sub(starts[i-1]) < time.Minute {
						t.Errorf("two have run with one slot: %s", r.StartText())
					}
				}
			})
		})
	}
}
