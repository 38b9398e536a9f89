package main

import (
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestPauseSaysThatALongerOneGoesOn(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.Must(r.Pause(chronos.WithActor(r.Ctx, "operator"), "job", ""))
		terminalOf(r.T, r.Scheduler).says(exitDone, "pause job --until 1h", "has a longer pause")
	})
}
