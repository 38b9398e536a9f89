package clock

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Items that are queued before, while and after a clock runs ahead keep their order, and none waits for the
// time that this clock showed.
func TestClockAheadWhileQueued(t *testing.T) {
	for name, c := range map[string]struct {
		job  chronos.Job
		req  chronos.TriggerRequest
		hold bool
	}{
		"queue of the job": {job: chronos.Job{TriggerOverlap: chronos.OverlapQueue}},
		"buffer":           {job: chronos.Job{Overlap: chronos.OverlapBufferAll}},
		"slot":             {job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "k"}}},
		"group":            {req: chronos.TriggerRequest{Group: "g"}},
		"held":             {job: chronos.Job{TriggerOverlap: chronos.OverlapQueue}, hold: true},
	} {
		t.Run(name, func(t *testing.T) {
			withClock(t, func(r *wrongClock) {
				r.MustHandle(rig.Busy(30 * time.Second))
				r.MustPut(c.job)
				r.Start()
				if c.hold {
					r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{HoldAll: true}))
				}
				for i, ahead := range []time.Duration{0, 0, 2 * time.Hour, 2 * time.Hour, 0, 0} {
					r.Set(ahead)
					c.req.Note = fmt.Sprint(i)
					r.MustTrigger("job", c.req)
					time.Sleep(10 * time.Second)
				}
				r.Must(r.Resume(r.Ctx, "job"))
				r.AdvanceTo("00:04:10")
				var order strings.Builder
				for _, x := range r.Calls() {
					order.WriteString(x.Note)
				}
				if order.String() != "012345" {
					t.Errorf("order %q, at %s", order.String(), r.StartText())
				}
			})
		})
	}
}

func TestClockAheadQueuesAReminderTooEarly(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("01:00:00")})
		r.Set(2 * time.Hour)
		r.AdvanceTo("00:00:20")
		r.Set(0)
		r.AdvanceTo("00:05:00")
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("01:05:00")
		r.WantStarts("00:00:00 00:05:00 01:00:00")
	})
}

func TestClockAheadWhenAnOlderExecutionFails(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.IgnoreContext(10*time.Second, rig.ErrBoom))
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: 30 * time.Second}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:00:05")
		r.Set(2 * time.Hour)
		r.AdvanceTo("00:00:15")
		r.Set(0)
		r.AdvanceTo("00:01:15")
		if len(r.Calls()) != 2 {
			t.Errorf("starts: %s", r.StartText())
		}
	})
}

// Whenever the clock is corrected, and whatever the job does then, it continues.
func TestClockAheadOfADelayAtAnyMoment(t *testing.T) {
	for _, busy := range []time.Duration{0, 7 * time.Second} {
		for _, triggered := range []bool{false, true} {
			t.Run(fmt.Sprint(busy, triggered), func(t *testing.T) {
				withClock(t, func(r *wrongClock) {
					r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
						if x.Origin == chronos.OriginTrigger {
							return rig.Busy(30*time.Second)(ctx, x)
						}
						return rig.Busy(busy)(ctx, x)
					})
					r.MustPut(chronos.Job{Schedule: chronos.After(5 * time.Second), TriggerOverlap: chronos.OverlapQueue})
					r.Start()
					for _, ahead := range []time.Duration{14 * time.Second, 20 * time.Second} {
						r.Set(2 * time.Hour)
						time.Sleep(ahead)
						if triggered {
							r.MustTrigger("job", chronos.TriggerRequest{})
						}
						r.Set(0)
						time.Sleep(45 * time.Second)
						r.ForgetCalls()
						time.Sleep(15 * time.Second)
						if len(r.Calls()) == 0 {
							t.Fatalf("after %v ahead, it stands still: %+v", ahead, r.MustGet("job").State)
						}
					}
				})
			})
		}
	}
}
