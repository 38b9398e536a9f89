package store

import (
	"math"
	"testing"
)

func TestMostTables(t *testing.T) {
	for openFiles, want := range map[uint64]int64{0: 1, 4_096: 1_024, 524_288: 16_384, math.MaxUint64: 16_384} {
		if got := mostTables(openFiles); got != want {
			t.Errorf("%d tables with %d open files, want %d", got, openFiles, want)
		}
	}
}

// Tables stay small while a state grows, on every level, until it would have too many.
func TestTablesGrowOnlyWithTheirCount(t *testing.T) {
	t.Parallel()
	if Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	const stateSize, small = 44 * leanTable, leanTable
	const fewFiles = stateSize / small
	for openFiles, want := range map[uint64]int64{1 << 20: small, fewFiles: 4 * small} {
		dir := fastDir(t)
		o := Options{Dir: dir, Guard: noReserve(t, dir), lean: true, mostTables: mostTables(openFiles)}
		s := open(t, o)
		for n := 0; n*longNote < stateSize; n += 100 { // with ascending keys, earlier tables keep their size
			jobsWithLongNotes(t, s, n, 100)
		}
		if tables := len(s.live().db.Tables()); uint64(tables) >= openFiles {
			t.Errorf("%d tables, but only %d files may be open", tables, openFiles)
		}
		closeStore(t, s)

		s = open(t, o)
		jobsWithLongNotes(t, s, 0, 1)
		if b := s.live().db.Opts(); b.BaseTableSize != want || b.TableSizeMultiplier != 1 {
			t.Errorf("with %d open files, a table has %d bytes, times %d for each level", openFiles, b.BaseTableSize, b.TableSizeMultiplier)
		}
		closeStore(t, s)
	}
}
