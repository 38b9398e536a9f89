package operation

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestRequestThatRaisesTheLevelTakesEffectOnce(t *testing.T) {
	upgrade := rig.PlayOlder(t, raftfsm.Level4, "a")
	rig.OnDisk(t, chronos.Options{Node: "a"}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		upgrade("a")
		r.StopFor(time.Second)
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
