package store

import (
	"testing"

	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

func TestOpenEmptiesACrowdedLevelZero(t *testing.T) {
	t.Parallel()
	if Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	o := Options{Dir: fastDir(t), NoCompaction: true, NoSync: true}
	var records string
	for n := range crowdedLevelZero {
		s := open(t, o)
		jobs(t, s, 10*n, 10)
		records = dump(t, s)
		dir := s.live().dir
		closeStore(t, s)
		if got := badgerfile.LevelZeroTables(dir); got != n+1 {
			t.Fatalf("%d tables after %d lives", got, n+1)
		}
	}
	s := open(t, o)
	if got := s.live().db.Levels()[0].NumTables; got != crowdedLevelZero {
		t.Errorf("a store without compactors has %d tables in level 0", got)
	}
	closeStore(t, s)

	s = open(t, Options{Dir: o.Dir})
	if got := s.live().db.Levels()[0].NumTables; got != 0 || dump(t, s) != records {
		t.Errorf("level 0 has %d tables, or the records have changed", got)
	}
}
