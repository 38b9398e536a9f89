//go:build !before4

package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "leads"})
	w.put(chronos.Job{ID: "follows", Follow: chronos.Follow{Job: "leads"}})
	w.ended(w.item("leads", "succeed and be followed"))
	w.itemWith("leads", "wait for an hour", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
})

// In format 4, a pause does not hold an item that is already due.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "queue", Overlap: chronos.OverlapQueue})
	first := w.running(w.item("queue", "block until the pause"))
	w.itemWith("queue", "come due before the pause", chronos.TriggerRequest{At: time.Now().Add(time.Second / 4)})
	time.Sleep(2 * time.Second)
	check(w.Pause(ctx, "queue", ""))
	w.unblock(first)
})
