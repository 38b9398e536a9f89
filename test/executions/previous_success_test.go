package executions

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// All attempts of an execution get the same previous success, with the start of its first attempt, and
// retention keeps it.
func TestPreviousSuccess(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		since := func(ctx context.Context, x chronos.Execution) error {
			last, ok := chronos.PreviousSuccess(ctx)
			text := "none"
			if ok {
				text = "due " + rig.ClockText(last.Due) + ", began " + rig.ClockText(last.Start)
			}
			chronos.SetOutput(ctx, []byte(text))
			if x.Attempt == 1 {
				time.Sleep(time.Second)
				return rig.ErrBoom
			}
			return nil
		}
		r.MustHandle(since)
		r.MustPut(chronos.Job{
			Schedule: chronos.Union(chronos.At(rig.At("00:10:00")), chronos.At(rig.At("00:20:00")), chronos.At(rig.At("12:00:00"))),
			Retry:    chronos.Retry{MaxAttempts: 2, Initial: time.Minute, Max: time.Minute, NoJitter: true},
		})
		r.Start()
		r.AdvanceTo("00:30:00")
		r.StopFor(time.Minute)
		r.MustHandle(since)
		r.Start()
		r.AdvanceTo("11:00:00")
		r.WantLedger("00:20:00 succeeded #2") // the first one was removed
		wantOutput(r, "due 00:10:00, began 00:10:00")
		r.AdvanceTo("12:10:00")
		r.WantLedger("12:00:00 succeeded #2") // now nobody needs the second one
		wantOutput(r, "due 00:20:00, began 00:20:00")
	})
}
