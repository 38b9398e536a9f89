package findings

import (
	"strconv"
	"testing"
	"time"
)

func TestManySuspectsAreListedOnceAMinute(t *testing.T) {
	for jobs, wanted := range map[int]int{rememberedMax: 12, 2 * rememberedMax: 2} {
		trouble := map[string]string{}
		for i := range jobs {
			trouble[strconv.Itoa(i)] = "unknown time zone"
		}
		listings := 0
		node := Node{Suspects: func() Suspects {
			listings++
			return Suspects{Trouble: trouble}
		}}
		now := time.Unix(1, 0)
		finder := NewFinder(nil, func() time.Time { return now }, nil)
		for range 12 {
			if n := len(newLook(finder, node).sampleSuspects().Trouble); n != rememberedMax {
				t.Fatalf("the sample has %d of %d jobs", n, jobs)
			}
			now = now.Add(10 * time.Second)
		}
		if listings != wanted {
			t.Errorf("%d jobs were listed %d times, want %d", jobs, listings, wanted)
		}
	}
}
