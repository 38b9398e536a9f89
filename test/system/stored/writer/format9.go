//go:build !before9

package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "codes", Overlap: chronos.OverlapQueue, Expires: 2 * time.Second})
	ahead := w.running(w.item("codes", "block the code"))
	w.ended(w.item("codes", "expire"))
	w.unblock(ahead)
	w.put(chronos.Job{ID: "own-limits", Retry: retryAfterKill})
	w.resting(w.itemWith("own-limits", "stumble within limits", chronos.TriggerRequest{MaxAttempts: 3, Timeout: time.Minute}))
})
