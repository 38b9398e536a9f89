package main

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestTriggerWithOwnAttemptsAndTimeout(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() })
		r.MustPut(chronos.Job{ID: "job", Timeout: time.Second})
		r.Start()
		for _, flags := range []string{"--max-attempts 0", "--max-attempts -1", "--attempt-timeout 0s", "--attempt-timeout -1s", "--attempt-timeout="} {
			w.says(exitUsage, "trigger job "+flags, "!unknown flag")
		}
		w.says(exitFailed, "trigger job --max-attempts 10001", "10000")
		w.says(exitDone, "runs job", "no run")
		w.says(exitBad, "trigger job --max-attempts 2 --attempt-timeout 20s --wait", "timed_out after 20s")
		w.says(exitDone, "runs job --json", `"attempt":2`)
	})
}
