package memory

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/store/internal/record"
)

// randomLayers returns layers that change some of 40 records, one layer after another, and the
// records before the first and after the last layer.
func randomLayers(rng *rand.Rand, n int) (layers []*Layer, before, after map[string]string) {
	before = map[string]string{}
	for i := range 20 {
		before[fmt.Sprintf("jobs/%02d", 2*i)] = "at first"
	}
	after = maps.Clone(before)
	for age := range n {
		keys := map[string]bool{}
		for range rng.IntN(30) {
			keys[fmt.Sprintf("jobs/%02d", rng.IntN(40))] = true
		}
		var changes []Change
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			_, existed := after[key]
			switch {
			case existed && rng.IntN(2) == 0:
				delete(after, key)
				changes = append(changes, Change{Key: []byte(key), Existed: true})
			default:
				after[key] = fmt.Sprint(age)
				changes = append(changes, Change{Key: []byte(key), Value: []byte(after[key]), Existed: existed})
			}
		}
		layers = append(layers, NewLayer(changes, &record.Applied{Index: uint64(age)}))
	}
	return layers, before, after
}

// TestMerge: merged layers have the newest change of each record in key order, and none for a record
// that was created and deleted.
func TestMerge(t *testing.T) {
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 3))
		layers, before, after := randomLayers(rng, 1+rng.IntN(9))
		l := Merge(layers)
		got := maps.Clone(before)
		for i, c := range l.Changes {
			if i > 0 && bytes.Compare(l.Changes[i-1].Key, c.Key) >= 0 {
				t.Fatalf("seed %d: %q follows %q", seed, c.Key, l.Changes[i-1].Key)
			}
			if _, existed := before[string(c.Key)]; existed != c.Existed || c.Value == nil && !existed {
				t.Fatalf("seed %d: %q existed before: %v; its change is %+v", seed, c.Key, existed, c)
			}
			if got[string(c.Key)] = string(c.Value); c.Value == nil {
				delete(got, string(c.Key))
			}
		}
		if !maps.Equal(got, after) || l.Applied != layers[len(layers)-1].Applied || l.Size != NewLayer(l.Changes, nil).Size {
			t.Fatalf("seed %d: records are\n%v, want\n%v", seed, got, after)
		}
	}
}
