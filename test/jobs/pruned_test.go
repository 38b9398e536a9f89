package jobs

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestPrunedUpTo(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: 5 * time.Hour, Count: 2}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("fail", rig.Fail)
		for _, j := range []chronos.Job{{ID: "mail", Handler: "h"}, {ID: "rare", Handler: "h"}, {ID: "broken", Handler: "fail"}} {
			r.MustPut(j)
		}
		r.Start()
		want := func(q chronos.Query, clock string) {
			t.Helper()
			got := "none"
			upTo, err := r.PrunedUpTo(r.Ctx, q)
			if r.Must(err); !upTo.IsZero() {
				got = rig.ClockText(upTo)
			}
			if got != clock {
				t.Errorf("at %s, %+v is pruned up to %s, want %s", rig.ClockText(time.Now()), q, got, clock)
			}
		}
		for _, one := range []struct {
			clock, job string
			req        chronos.TriggerRequest
		}{
			{"00:01:00", "mail", chronos.TriggerRequest{Key: "welcome"}}, {"00:02:00", "broken", chronos.TriggerRequest{}},
			{"00:03:00", "mail", chronos.TriggerRequest{Group: "ada"}}, {"00:04:00", "mail", chronos.TriggerRequest{}}, {"00:05:00", "rare", chronos.TriggerRequest{}},
			{"02:00:00", "mail", chronos.TriggerRequest{}}, {"02:01:00", "mail", chronos.TriggerRequest{}},
		} {
			r.AdvanceTo(one.clock)
			r.MustTrigger(one.job, one.req)
			for i := 0; one.clock == "00:04:00" && i < 30; i++ { // more than retention tolerates
				r.MustTrigger(one.job, one.req)
			}
		}
		r.AdvanceTo("04:00:00") // by count
		want(chronos.Query{}, "00:04:00")
		want(chronos.Query{Job: "mail"}, "00:04:00")
		want(chronos.Query{Job: "rare"}, "none")
		want(chronos.Query{Group: "ada"}, "00:03:00")
		want(chronos.Query{Key: "welcome"}, "none")
		want(chronos.Query{Stage: chronos.StageFailed}, "none")
		want(chronos.Query{Stage: chronos.StageWaiting}, "none")
		want(chronos.Query{EndedFrom: rig.At("00:04:00")}, "00:04:00")
		want(chronos.Query{EndedFrom: rig.At("00:04:01")}, "none")

		r.AdvanceTo("06:50:00") // by age
		want(chronos.Query{Key: "welcome"}, "00:01:00")
		want(chronos.Query{Stage: chronos.StageFailed}, "00:02:00")
		want(chronos.Query{Job: "broken"}, "00:02:00")

		r.Must(r.Delete(r.Ctx, "broken"))
		r.MustPut(chronos.Job{ID: "broken", Handler: "fail"})
		want(chronos.Query{Job: "broken"}, "00:02:00")
		want(chronos.Query{Job: "forgotten", Group: "ada"}, "00:03:00")

		r.MustTrigger("broken", chronos.TriggerRequest{Group: "bob"})
		_, err := r.Erase(r.Ctx, "bob")
		r.Must(err)
		want(chronos.Query{Group: "bob"}, "00:03:00") // an erasure is not retention
	})
}
