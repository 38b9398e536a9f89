//go:build !before7

package main

import (
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "digests"})
	must(w.Schedule(ctx, "digests", "ann", chronos.Every(time.Hour), []byte("succeed for ann")))
	// A payload of this size has a file of its own.
	large := chronos.TriggerRequest{At: time.Now().Add(time.Hour), Payload: []byte(strings.Repeat("large ", 12_000))}
	w.payloads[must(w.Trigger(ctx, "digests", large)).ID] = string(large.Payload)
})

// In format 7, the failures of one group pause the whole job.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "tenants", Overlap: chronos.OverlapQueue, PauseAfterFailures: 2})
	must(w.Schedule(ctx, "tenants", "ann", chronos.At(year(2090)), nil))
	w.ended(w.itemWith("tenants", "fail for ann", chronos.TriggerRequest{Group: "ann"}))
	w.ended(w.itemWith("tenants", "fail for ann again", chronos.TriggerRequest{Group: "ann"}))
	w.itemWith("tenants", "succeed for bob", chronos.TriggerRequest{Group: "bob"})
})
