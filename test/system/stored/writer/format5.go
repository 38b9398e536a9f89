//go:build !before5

package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

// In format 5, Replace spares an item that waits for a retry.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "documents", Overlap: chronos.OverlapQueue, Retry: retryBeforeKill})
	draft := w.resting(w.itemWith("documents", "stumble over the draft", chronos.TriggerRequest{Group: "report"}))
	w.ended(w.itemWith("documents", "replace the draft", chronos.TriggerRequest{Group: "report", Replace: true}))
	w.ended(draft)
	w.itemWith("documents", "wait in a group", chronos.TriggerRequest{Group: "letter", At: time.Now().Add(time.Hour)})
})
