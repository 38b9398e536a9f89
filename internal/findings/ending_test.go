package findings

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestUnfinishedEndGroup(t *testing.T) {
	rule(t, "it is reported after five minutes", func(s *state) {
		s.queue().pauseGroup("ann", 0, "").Note = store.EndingNote
		s.wantFrom(5*minute, "blocked job ann").began(0).says("EndGroup paused").advises("chronos end-group job --group ann")
	})
	rule(t, "it is no alarm, even if its line grows", func(s *state) {
		j := s.queue()
		j.pauseGroup("ann", 0, "support").Note = store.EndingNote
		j.items(20, 90*minute).in("ann").queueUp()
		s.want(2*hour, "blocked job ann")
	})
}
