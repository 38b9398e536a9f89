//go:build !before3

package main

import (
	"github.com/chronos-go/chronos"
)

// MaxLost raises a directory of format 2, so the log has entries of both formats.
var _ = story(func(w *writer) {
	w.put(chronos.Job{ID: "losable", Retry: chronos.Retry{MaxLost: 3}})
	w.running(w.item("losable", "block with MaxLost"))
})
