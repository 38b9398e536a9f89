package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestRecordIndex compares the index with a map, through random searches, additions, removals and rotations.
// With few keys, the searches often wrap around the end of the table. With many, the table grows and shrinks.
func TestRecordIndex(t *testing.T) {
	for _, keys := range []int{8, 100, 3_000} {
		rnd := rand.New(rand.NewPCG(1, uint64(keys)))
		var index recordIndex
		want, recent := map[string]*cachedRecord{}, map[string]bool{}
		for step := range 100_000 {
			key := fmt.Sprint("jobs/", step/10_000*keys/2+rnd.IntN(keys))
			slot := index.find([]byte(key))
			if (slot == nil) != (want[key] == nil) || slot != nil && (slot.record != want[key] || slot.recent != recent[key]) {
				t.Fatalf("%d keys, step %d: %s is found as %+v; want %p, recent: %v", keys, step, key, slot, want[key], recent[key])
			}
			switch {
			case rnd.IntN(2*keys) == 0:
				index.rotate()
				for key := range want {
					if !recent[key] {
						delete(want, key)
					}
				}
				clear(recent)
			case slot == nil:
				want[key], recent[key] = &cachedRecord{name: key}, true
				index.add(want[key])
			case rnd.IntN(2) == 0:
				index.remove(slot.record)
				delete(want, key)
			default:
				slot.recent, recent[key] = true, true
			}
			if index.count != len(want) {
				t.Fatalf("%d keys, step %d: the index has %d records, want %d", keys, step, index.count, len(want))
			}
		}
		index.rotate()
		index.rotate()
		if len(index.slots) != minIndexSlots {
			t.Errorf("%d keys: an unused index keeps %d slots", keys, len(index.slots))
		}
	}
}
