package clock

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// An item that has begun to wait for its call while the clock ran ahead neither waits for that time, nor behind later items.
func TestBatchAfterFastClock(t *testing.T) {
	for _, batch := range []chronos.Batch{{Wait: time.Minute, ByGroup: true}, {Wait: time.Minute}} {
		for _, others := range []int{0, 10} {
			withClock(t, func(r *wrongClock) {
				var sent atomic.Bool
				job := chronos.BatchQueue(r.Scheduler, chronos.Job{ID: "digest", Batch: batch}, func(_ context.Context, items []*chronos.Item[string]) error {
					for _, it := range items {
						sent.CompareAndSwap(false, it.Payload == "early")
					}
					return nil
				})
				r.Start()
				send := func(group string) {
					_, err := job.Trigger(r.Ctx, group, chronos.TriggerRequest{Group: group})
					r.Must(err)
				}
				r.Set(2 * time.Hour)
				time.Sleep(5 * time.Second)
				send("early")
				time.Sleep(time.Second)
				r.Set(0)
				for i := range 10 {
					if i < others {
						send(fmt.Sprint(i))
					}
					time.Sleep(30 * time.Second)
				}
				if !sent.Load() {
					t.Errorf("with %+v and %d others, the item still waits", batch, others)
				}
			})
		}
	}
}
