package planner

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

// A backup may have been written in the middle of a move. The planner must not resume that job if the restore holds it.
func TestHeldJobIsNotResumedAsMoved(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{false, true} {
		if got := isPausedForMove(&store.Schedule{Paused: true, PauseActor: plannerActor, PauseNote: moveNote, PauseHoldsAll: held}); got == held {
			t.Errorf("held %v: resumed %v", held, got)
		}
	}
}
