package executions

import (
	"context"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/tracing"
)

// A part of TriggerAll has to fit into one log entry, and each of its commands has the trace context.
func TestTraceCountsInPartsOfTriggerAll(t *testing.T) {
	t.Parallel()
	tracing.SetReader(tracing.OfTrigger) // finds nothing in the contexts of other tests
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		long := strings.Repeat("x", tracing.MaxBytes)
		ctx, cancel := context.WithCancel(tracing.WithTrigger(r.Ctx, tracing.Context{Parent: long, State: long}))
		defer cancel()
		first, _ := r.TriggerAll(endsWith{ctx, func() bool { return r.MustGet("job").State.Buffered > 0 }, cancel}, "job", itemsOf("a", 400))
		if size := len(first) * 2 * tracing.MaxBytes; size == 0 || size > 256<<10 {
			t.Errorf("the first part has %d triggers", len(first))
		}
	})
}
