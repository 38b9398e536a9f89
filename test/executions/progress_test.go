package executions

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A handler reports each of many steps. The node commits a few of them, and the last one with the result.
func TestProgress(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const steps = 60_000
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			for i := range int64(steps) {
				time.Sleep(time.Millisecond)
				chronos.Progress(ctx, i+1, steps)
			}
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		before := r.Status().AppliedIndex
		r.AdvanceTo("00:00:30")
		p := r.MustExecution(x.ID).Progress
		if p.Total != steps || p.Done < steps/2-5_000 || p.Done > steps/2 || time.Since(p.At) > 5*time.Second {
			t.Errorf("half way: %+v", p)
		}
		r.AdvanceTo("00:01:30")
		if p := r.MustExecution(x.ID).Progress; p.Done != steps {
			t.Errorf("after the end: %+v", p)
		}
		if n := r.Status().AppliedIndex - before; n > 40 {
			t.Errorf("%d log entries for a minute", n)
		}
	})
}
