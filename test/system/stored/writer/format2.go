//go:build !before2

package main

import (
	"time"

	"github.com/chronos-go/chronos"
)

var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "limited", Concurrency: chronos.Concurrency{Key: "database", Limit: 1}, Overlap: chronos.OverlapAllowAll, SucceedWithin: 24 * time.Hour})
	w.running(w.item("limited", "block in the slot"))
	w.item("limited", "wait for the slot")
})
