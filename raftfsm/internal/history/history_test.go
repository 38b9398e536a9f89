package history

import (
	"math/rand/v2"
	"testing"
)

func TestWaterlineFreesWhatIsAskedFor(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		sizes := make([]int64, 1+chance.IntN(6))
		var sum, freed int64
		for i := range sizes {
			sizes[i] = chance.Int64N(1 << chance.IntN(12))
			sum += sizes[i]
		}
		want := chance.Int64N(2*sum + 1)
		line := waterline(sizes, want)
		for _, size := range sizes {
			freed += max(size-line, 0)
		}
		if freed < min(want, sum) || freed >= min(want, sum)+int64(len(sizes)) {
			t.Fatalf("cutting %d to %d frees %d, want %d", sizes, line, freed, want)
		}
	}
}
