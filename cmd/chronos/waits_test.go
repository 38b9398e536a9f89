package main

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestFailedTriggerShowsItsOutput(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("17 invoices"))
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{ID: "job"})
		r.Start()
		w.says(exitBad, "trigger job --wait", "17 invoices")
	})
}

// "chronos retry" ends only the wait between attempts.
func TestOnlyALaterAttemptAwaitsRetry(t *testing.T) {
	x := run{Waiting: "instant", ReadyAt: time.Now().Add(time.Hour)}
	if x.awaitsRetry() {
		t.Error("a run that waits for its jitter awaits a retry")
	}
	if x.Attempts = []apijson.Attempt{{Status: "failed"}}; !x.awaitsRetry() {
		t.Error("a run that has failed awaits none")
	}
}
