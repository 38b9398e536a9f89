package store

import (
	"math"
	"testing"
)

func TestMostTables(t *testing.T) {
	for openFiles, want := range map[uint64]int64{4_096: 2_048, 524_288: 16_384, math.MaxUint64: 16_384} {
		if got := mostTables(openFiles); got != want {
			t.Errorf("%d tables with %d open files, want %d", got, openFiles, want)
		}
	}
}

// Tables stay small while a state grows, on every level, until it would have too many.
func TestTablesGrowOnlyWithTheirCount(t *testing.T) {
	t.Parallel()
	if Narrow {
		t.Skip("Badger does not compact here")
	}
	const stateSize, small = 48 << 20, 512 << 10
	for mostTables, want := range map[int64]int64{stateSize / small: small, stateSize / small / 2: 2 * small} {
		dir := fastDir(t)
		s := open(t, Options{Dir: dir, Guard: noReserve(t, dir), lean: true, mostTables: mostTables})
		for n := 0; n*longNote < stateSize; n += 100 {
			jobsWithLongNotes(t, s, n, 100)
		}
		o := s.live().db.Opts()
		if o.BaseTableSize != want || o.TableSizeMultiplier != 1 {
			t.Errorf("with at most %d tables, each has %d bytes, times %d for each level", mostTables, o.BaseTableSize, o.TableSizeMultiplier)
		}
		closeStore(t, s)
	}
}
