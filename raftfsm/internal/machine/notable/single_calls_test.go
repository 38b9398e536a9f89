package notable

import (
	"slices"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestSeriesEndsWithTime(t *testing.T) {
	for name, c := range map[string]struct {
		gaps []int64 // before the second call, the third, and so on
		want string
	}{
		"the longest gap":           {[]int64{minute, minute}, "3 [j]"},
		"a longer gap":              {[]int64{minute, minute + 1}, "1 [j]; 2 [j]"},
		"a clock that is behind":    {[]int64{-minute, 2 * minute}, "3 [j]"},
		"a clock that is far back":  {[]int64{1, -minute - 2}, "2 [j]; 1 [j]"},
		"a call after a whole hour": {append(slices.Repeat([]int64{minute}, 60), 1), "1 [j]; 61 [j]"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.note(cancel("ada", "j"))
			for _, gap := range c.gaps {
				f.Now += gap
				f.note(cancel("ada", "j"))
			}
			f.want(effect, c.want)
		})
	}
}

func TestSeriesHasOneActorNoteAndGroup(t *testing.T) {
	f := newFixture(t)
	first := pauseGroup("ada", "why", "g")
	f.note(first, pauseGroup("bob", "why", "g"), pauseGroup("ada", "because", "g"), pauseGroup("ada", "why", "h"), first)
	f.want(summary, "GROUP_PAUSED ada why h 1 [j]; GROUP_PAUSED ada because g 1 [j]; GROUP_PAUSED bob why g 1 [j]; GROUP_PAUSED ada why g 2 [j]")
}

func TestOnlyBulkActionsCountWithoutSingleCalls(t *testing.T) {
	f := newFixture(t)
	f.CountsSingleCalls = false
	f.note(cancel("ada", "single"), put("bulk", &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED}))
	f.want(effect, "1 [bulk]")
}
