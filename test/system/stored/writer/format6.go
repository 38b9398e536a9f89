//go:build !before6

package main

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

var _ = handle("steps", func(ctx context.Context, x chronos.Execution) error {
	if string(x.Payload) != "sleep across the kill" {
		return chronos.Sleep(ctx, "rest", retryBeforeKill.Initial)
	}
	if _, err := chronos.Step(ctx, "charge", func(context.Context) (string, error) { return "receipt", nil }); err != nil {
		return err
	}
	return chronos.Sleep(ctx, "rest", time.Hour)
})

// In format 6, Replace spares an item that sleeps, even one without a step.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "orders", Handler: "steps", Overlap: chronos.OverlapQueue})
	sleeper := w.resting(w.itemWith("orders", "sleep briefly", chronos.TriggerRequest{Group: "ann"}))
	w.ended(w.itemWith("orders", "replace the sleeper", chronos.TriggerRequest{Group: "ann", Replace: true}))
	w.ended(sleeper)
	w.resting(w.itemWith("orders", "sleep across the kill", chronos.TriggerRequest{Group: "bob"}))
})

func handle(name string, h chronos.Handler) bool {
	handlers[name] = h
	return true
}
