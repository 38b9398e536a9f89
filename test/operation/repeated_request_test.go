package operation

import (
	"errors"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestRequestThatRaisesTheLevelTakesEffectOnce(t *testing.T) {
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		r.MustPut(chronos.Job{})
		next.Require("TriggerRequest.Future")
		for range 2 {
			ctx := bridge.WithScope(r.Ctx, func(s *bridge.Scope) { s.Request = &bridge.Request{ID: [12]byte{1}} })
			_, err := r.Trigger(ctx, "job", chronos.TriggerRequest{Group: "order/1"})
			r.Must(err)
		}
		if n := r.CountRecords("job"); n != 1 {
			t.Errorf("the request has made %d items", n)
		}
	})
}

// The first copy may have done a part of the work, such as deleting the job that the second one misses.
func TestRefusalAfterAnUnfinishedCopyIsUncertain(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, uncertain := range []bool{false, true} {
			err := bridge.Of(r.Scheduler).Requests.Once(r.Ctx, &bridge.Request{ID: [12]byte{1}}, func() error { return chronos.ErrNotFound })
			if !errors.Is(err, chronos.ErrNotFound) || errors.Is(err, chronos.ErrUncertain) != uncertain {
				t.Errorf("got %v, want ErrNotFound; uncertain: %t", err, uncertain)
			}
		}
	})
}
