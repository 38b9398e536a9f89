package store

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
)

// TestQuantilesAreWithinAQuarter also splits each sample in two, and merges the halves.
func TestQuantilesAreWithinAQuarter(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var whole Histogram
		var halves [2]Histogram
		sample, scale := make([]int64, 1+rnd.IntN(200)), rnd.Float64()*40
		for i := range sample {
			sample[i] = int64(math.Exp2(rnd.Float64()*scale)) * microsecond
			Observe(&whole, sample[i])
			Observe(&halves[rnd.IntN(2)], sample[i])
		}
		if both := merged(merged(nil, &halves[0]), &halves[1]); !proto.Equal(both, &whole) {
			t.Fatalf("the halves give %v, and the whole is %v", both, &whole)
		}
		slices.Sort(sample)
		for _, share := range []float64{0.5, 0.95, 0.99, 1} {
			got, want := Quantile(&whole, share), sample[int(math.Ceil(share*float64(len(sample))))-1]
			if 4*max(got-want, want-got) > want || got > slices.Max(sample) {
				t.Fatalf("the quantile %v of %v is %d, want %d", share, sample, got, want)
			}
		}
	}
}

func TestExtremeDurationsHaveBuckets(t *testing.T) {
	t.Parallel()
	var h Histogram
	Observe(&h, math.MaxInt64)
	Observe(&h, math.MinInt64)
	if !isPlausibleHistogram(&h) || Observations(&h) != 2 || h.First != 0 || Quantile(&h, 0.5) != 0 {
		t.Errorf("the histogram is %v", &h)
	}
}

func TestImplausibleKindRecordsAreRefused(t *testing.T) {
	t.Parallel()
	for _, m := range []Message{
		&Activity{Wait: &Histogram{First: math.MaxUint32, Counts: []uint64{1}}},
		&Activity{Run: &Histogram{First: bucketsMax, Counts: []uint64{1}}},
		&Activity{Ended: make([]uint64, Status_STATUS_DROPPED+2)},
		&Kinds{List: []*Kind{{Number: 1}, {Number: 1}}},
	} {
		if err := checkPlausible([]byte(keyKinds), m, 0); err == nil {
			t.Errorf("%v is accepted", m)
		}
	}
}
